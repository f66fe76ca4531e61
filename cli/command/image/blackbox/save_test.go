package blackbox

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/test/require"
)

func TestAnArchiveThatBreaksOffReplacesNoFile(t *testing.T) {
	for command, route := range map[string]string{"save": "GET /images/get", "export": "GET /containers/it/export"} {
		for length, want := range map[string]string{"3": "new", "100": "old"} {
			g, dir := clitest.NewAgent(t), t.TempDir()
			g.HandleFunc(route, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Length", length)
				_, _ = w.Write([]byte("new")) // the client reports a failure
			})
			file := filepath.Join(dir, "it.tar")
			require.NoError(t, os.WriteFile(file, []byte("old"), 0o600))

			r := g.Runs(t, "", command, "-o", file, "it")
			got, err := os.ReadFile(file)
			files, unread := os.ReadDir(dir)
			require.NoError(t, err, unread)
			if string(got) != want || len(files) != 1 || (r.Code == 0) != (want == "new") {
				t.Errorf("%s with 3 of %s bytes: the file has %q, the directory %v: %+v", command, length, got, files, r)
			}
		}
	}
}
