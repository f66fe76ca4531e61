package cluster_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestConfigEditLosesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		editor, says, kept          string
		code                        int
		raced, forbidden, isApplied bool
	}{
		"edited":        {editor: "sed -i s/25000/26000/", says: "Applied", isApplied: true},
		"unchanged":     {editor: "true", says: "Nothing was changed"},
		"emptied":       {editor: "sed -i d", says: "Nothing was changed"},
		"no editor":     {editor: "/nosuch", code: 1, says: "EDITOR"},
		"editor fails":  {editor: `sh -c 'echo 26000 >"$0"; false'`, code: 1, says: "failed", kept: "26000"},
		"mistake":       {editor: "sed -i s/25000/wrong/", code: 1, says: "not a port", kept: "wrong"},
		"another admin": {editor: "sed -i s/25000/26000/", raced: true, code: 1, says: "somebody else", kept: "26000"},
		"ordinary user": {editor: "sed -i s/25000/26000/", forbidden: true, code: 1, says: "only admins"},
	} {
		t.Run(name, func(t *testing.T) {
			g, drafts := clitest.NewAgent(t), t.TempDir()
			t.Setenv("TMPDIR", drafts)
			var changes atomic.Int32
			var applied atomic.Bool
			g.HandleFunc("GET "+protocol.PathSettings, func(w http.ResponseWriter, _ *http.Request) {
				if c.raced {
					changes.Add(1)
				}
				fmt.Fprintf(w, `{"start_port_num": 25000, "image_replicas": %d}`, changes.Load())
			})
			g.HandleFunc("POST "+protocol.PathSettings, func(w http.ResponseWriter, r *http.Request) {
				if text, _ := io.ReadAll(r.Body); strings.Contains(string(text), "wrong") {
					http.Error(w, "not a port", http.StatusBadRequest)
					return
				}
				applied.Store(true)
			})
			if c.forbidden {
				g.Answers("POST "+protocol.PathTrial, http.StatusForbidden, "only admins")
			} else {
				g.Answers("POST "+protocol.PathTrial, http.StatusOK, "{}")
			}
			r := clitest.Execute(t, strings.NewReader(""), map[string]string{"DDOCKER_HOST": g.Socket, "EDITOR": c.editor}, "config", "edit")
			left, _ := filepath.Glob(drafts + "/ddocker-settings-*")
			r.Wants(t, c.code, "", append(left, c.says)...)
			if applied.Load() != c.isApplied || (len(left) > 0) != (c.kept != "") {
				t.Fatalf("applied: %t, files left: %v", applied.Load(), left)
			}
			for _, file := range left {
				text, _ := os.ReadFile(file)
				clitest.WantWords(t, string(text), c.kept)
			}
		})
	}
}
