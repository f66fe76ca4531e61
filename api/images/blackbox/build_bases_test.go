package blackbox

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/images"
	"ddocker/api/wire"
	"ddocker/test/require"
)

func TestBasesAreTheImagesThatADockerfileNames(t *testing.T) {
	for text, want := range map[string][]string{
		"FROM busybox":    {"busybox"},
		"from busybox:1 ": {"busybox:1"},
		"# FROM nothing\n FROM --platform=linux/amd64 a:1 AS one\nRUN x\nFROM b\nCOPY --chown=1 --from=c:2 /a /b": {"a:1", "b", "c:2"},
		"ARG BASE=busybox\nARG TAG\nFROM ${BASE}:$TAG":                                                            {"busybox:9"},
		"ARG BASE=\"busybox\"\nFROM $BASE":                                                                        {"busybox"},
		"ARG A=x B=${A}y\nFROM $B AS Own\nARG B=z\nFROM ${C:-$B}:1\nCOPY --from=own --from=0 / /":                 {"xy", "xy:1"},
		"FROM a AS a\nRUN --mount=type=bind,FROM=b,target=/b x\nONBUILD COPY --from=c / /":                        {"a", "b", "c"},
		"RUN echo FROM me": nil,
		"":                 nil,
	} {
		if got, _ := images.BaseImages(text, map[string]*string{"TAG": new("9")}, false); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestTheDockerfileIsFoundInTheContext(t *testing.T) {
	plain := apitest.TarOf(t, "Dockerfile", "FROM replaced", "a", strings.Repeat("x", 9<<20), "./sub/dockerfile", "FROM sub", "Dockerfile", "FROM top", "z", "")
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, _ = z.Write(plain) // cannot fail: it writes to memory
	_ = z.Close()

	for _, context := range [][]byte{plain, packed.Bytes()} {
		for file, want := range map[string]string{"": "FROM top", "sub/Dockerfile": "FROM sub", "none": ""} {
			var sent bytes.Buffer
			require.NoError(t, images.RepackContext(&sent, bytes.NewReader(context), file, func(dockerfile, doubt string) error {
				if dockerfile != want || (doubt == "") == (want == "") {
					t.Errorf("%s: got %q and the doubt %q, want %q", file, dockerfile, doubt, want)
				}
				return nil
			}))

			// The engine must end up with the text that was checked.
			var last []byte
			for in := tar.NewReader(&sent); ; {
				if _, err := in.Next(); err != nil {
					break
				}
				last, _ = io.ReadAll(in)
			}
			if string(last) != want {
				t.Errorf("%s: the last entry is %.20q", file, last)
			}
		}
	}

	refusal := errors.New("refused")
	for _, context := range [][]byte{plain, []byte("no tar")} {
		if err := images.RepackContext(io.Discard, bytes.NewReader(context), "", func(_, _ string) error { return refusal }); err != refusal {
			t.Errorf("a refused context ends with %v", err)
		}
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
