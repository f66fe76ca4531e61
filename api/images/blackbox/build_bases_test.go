package blackbox

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"net/http"
	"slices"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/images"
	"ddocker/api/wire"
)

func TestBasesAreTheImagesThatADockerfileNames(t *testing.T) {
	for text, want := range map[string][]string{
		"FROM busybox":    {"busybox"},
		"from busybox:1 ": {"busybox:1"},
		"# FROM nothing\n FROM --platform=linux/amd64 a:1 AS one\nRUN x\nFROM b\nCOPY --chown=1 --from=c:2 /a /b": {"a:1", "b", "c:2"},
		"ARG BASE=busybox\nARG TAG\nFROM ${BASE}:$TAG":                                                            {"busybox:9"},
		"ARG BASE=\"busybox\"\nFROM $BASE":                                                                        {"busybox"},
		"RUN echo FROM me":                                                                                        nil,
		"":                                                                                                        nil,
	} {
		if got := images.BaseImages(text, map[string]string{"TAG": "9"}); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestTheDockerfileIsFoundInTheContext(t *testing.T) {
	plain := apitest.TarOf(t, "a", "x", "./sub/Dockerfile", "FROM sub", "Dockerfile", "FROM top")
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	z.Write(plain)
	z.Close()
	for _, context := range [][]byte{plain, packed.Bytes()} {
		for file, want := range map[string]string{"/Dockerfile": "FROM top", "/sub/Dockerfile": "FROM sub", "/none": ""} {
			if got := images.Dockerfile(bytes.NewReader(context), file); got != want {
				t.Errorf("%s: got %q, want %q", file, got, want)
			}
		}
	}
	if got := images.Dockerfile(bytes.NewReader([]byte("no tar")), "/Dockerfile"); got != "" {
		t.Errorf("no tar has %q", got)
	}
}

func TestACompressedContextIsSearchedOnlySoFar(t *testing.T) {
	var packed bytes.Buffer
	z, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed)
	out, zeros := tar.NewWriter(z), make([]byte, 1<<20)
	out.WriteHeader(&tar.Header{Name: "zeros", Size: 129 << 20})
	for range 129 {
		out.Write(zeros)
	}
	z.Write(apitest.TarOf(t, "Dockerfile", "FROM late"))
	z.Close()
	if got := images.Dockerfile(&packed, "/Dockerfile"); got != "" {
		t.Errorf("it has read on to %q", got)
	}
}

func TestABuildFindsABaseThatAnotherHostHas(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[1].Twin.AddLayered("base:1", []byte("base"))
		w.Settle()
		context := apitest.TarOf(t, "Dockerfile", "FROM base:1\nRUN true")
		got := w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/build?t=made:1", string(context))
		if !slices.Contains(w.Hosts[0].Tags(), "base:1") {
			t.Errorf("the base did not come; the build says %s", got.Body)
		}
	})
}
