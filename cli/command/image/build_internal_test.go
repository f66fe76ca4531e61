package image

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"io"
	"strings"
	"testing"

	"ddocker/test/require"
)

func TestOnlyWhatTheClassicBuilderGetsWrongNeedsBuildKit(t *testing.T) {
	for steps, want := range map[string]string{
		"RUN <<END\ntouch /a\nEND":                           "the here-document in line 2",
		"run cat <<-'END' >/a\r\n\tb\r\n\tEND\r\n":           "the here-document in line 2",
		"COPY <<END /a\nb\nEND":                              "the here-document in line 2",
		"ONBUILD RUN <<END\ntrue\nEND":                       "the here-document in line 2",
		"RUN \\\n # why\n --mount=type=cache,target=/c true": "RUN --mount in line 2",
		"RUN --network=none true":                            "RUN --network",
		"COPY --chmod=755 a /":                               "COPY --chmod",
		"COPY --exclude=*.key . /":                           "COPY --exclude",
		"ADD --checksum=sha256:00 https://example.com/a /":   "ADD --checksum",

		`RUN echo "<<END" $((1<<2)) && cat <<<word`:  "",
		"RUN docker run --mount type=tmpfs x":        "",
		"COPY --link --from=a --chown=1 /a /":        "",
		"HEALTHCHECK --interval=5s CMD true":         "",
		"# RUN <<END":                                "",
		"FROM a AS later\nRUN --mount=type=ssh true": "",
	} {
		got := findBuildKitSyntax([]byte("\ufeffFROM busybox AS Early\n"+steps), "early")
		if !strings.HasPrefix(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: got %q, want %q", steps, got, want)
		}
	}

	const automatic = "FROM busybox\nARG VERSION TARGETARCH\nARG TARGETOS=linux"
	if findUnsetPlatform([]byte(automatic), "") != "TARGETARCH" || findUnsetPlatform([]byte(automatic), "[TARGETARCH=amd64]") != "" {
		t.Error("only TARGETARCH is unset, unless it is given")
	}
}

func TestADockerfileIsFoundInAStream(t *testing.T) {
	var packed bytes.Buffer
	zip := gzip.NewWriter(&packed)
	archive := tar.NewWriter(zip)
	for _, name := range []string{"./dockerfile", "sub/Other"} {
		require.NoError(t, archive.WriteHeader(&tar.Header{Name: name, Size: int64(len(name))}))
		io.WriteString(archive, name)
	}
	require.NoError(t, archive.Close())
	require.NoError(t, zip.Close())
	long := strings.Repeat("# a comment\n", 20000)

	for _, c := range []struct{ stream, name, want string }{
		{"FROM a", "", "FROM a"}, {long, "", long}, {packed.String(), "", "./dockerfile"}, {packed.String(), "sub/Other", "sub/Other"}, {packed.String(), "none", ""},
	} {
		in := &buildInput{}
		defer in.close()
		if err := in.keepStream(strings.NewReader(c.stream), c.name); err != nil || string(in.dockerfile) != c.want {
			t.Errorf("%q: got %q, want %q: %v", c.name, in.dockerfile, c.want, err)
		}
		if again, _ := io.ReadAll(in.stdin); string(again) != c.stream {
			t.Errorf("%q: the builder gets other bytes", c.name)
		}
	}
}
