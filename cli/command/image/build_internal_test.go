package image

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ddocker/test/require"
)

func TestOnlyWhatIsKnownToBeAlikeIsBuiltWithoutBuildKit(t *testing.T) {
	bases := map[string]stage{"notebook": {hasUser: true}, "database": {hasVolume: true}, "onbuild": {hasTriggers: true}, "cuda": {variables: []string{"CUDA"}}}
	for steps, want := range map[string]string{
		"RUN <<END\ntouch /a\nEND":                           "the here-document in line 2",
		"run cat <<-'END' >/a\r\n\tb\r\n\tEND\r\n":           "the here-document in line 2",
		"ONBUILD RUN <<END\ntrue\nEND":                       "the here-document in line 2",
		"RUN \\\n # why\n --mount=type=cache,target=/c true": "RUN --mount in line 2",
		"COPY --chmod=755 a /":                               "COPY --chmod",
		"COPY --link a /opt/":                                "COPY --link",
		"FROM --platform=$BUILDPLATFORM a":                   "FROM --platform",
		"FROM a:$TARGETARCH":                                 `the step "FROM`,
		"ARG VERSION TARGETOS=linux":                         `the step "ARG`,
		"ARG CUDA=12.4\nFROM first":                          `the step "FROM first"`,
		"VOLUME /models\nRUN touch /models/weights":          `the step "RUN`,
		"USER 1000\nWORKDIR /app":                            `the step "WORKDIR`,
		"ENV A=1 B=2\nARG B=3":                               `the step "ARG`,
		"ADD https://example.com/a.git /":                    `the step "ADD`,
		"FROM notebook\nWORKDIR /app":                        `the step "WORKDIR`,
		"FROM $BASE\nCOPY a /":                               `the step "COPY`,
		"FROM cuda\nARG CUDA=1":                              `the step "ARG`,
		"FROM onbuild":                                       `the step "FROM`,
		"FUTURE a":                                           `the step "FUTURE`,

		`RUN echo "<<END" $((1<<2)) && cat <<<word`:            "",
		"ARG TARGETARCH\nADD a.tar /\nENV A=1\nWORKDIR /a":     "",
		"FROM first\nCOPY --from=a --chown=1 /a /":             "",
		"FROM notebook\nUSER root\nWORKDIR /a\nUSER 1\nRUN x":  "",
		"HEALTHCHECK --interval=5s CMD true\nVOLUME /a\nCMD x": "",
		"FROM a AS last\nFROM b\nRUN --mount=type=ssh true":    "",
	} {
		dockerfile := "\ufeffFROM busybox AS First\n" + steps
		if strings.Contains(steps, "$BASE") {
			dockerfile = "ARG BASE=database\n" + steps
		}
		given := []string{"TARGETARCH=amd64"}
		got, err := findNewSyntax([]byte(dockerfile), given, "last", func(ref string) (stage, error) { return bases[ref], nil })
		if err != nil || !strings.HasPrefix(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: got %q, %v, want %q", steps, got, err, want)
		}
	}
}

func TestADockerfilesOwnIgnoreFileNeedsBuildKit(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"Dockerfile", "Dockerfile.dockerignore"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("FROM scratch"), 0o600))
	}
	c := &cobra.Command{}
	c.Flags().String("file", "", "")

	in := &buildInput{context: dir}
	require.NoError(t, in.read(nil, c, io.Discard))
	if need := in.findDifference(); need != "the file Dockerfile.dockerignore" {
		t.Errorf("it needs %q", need)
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
