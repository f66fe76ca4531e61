package web

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"ddocker/cli/platform"
)

// A browser keeps what a page stores for one port, and each run has another. So the dismissed notices are in a file, one ID a line.

// mostDismissed is how many of the last IDs are kept.
const mostDismissed = 1000

// readDismissed returns none after an error. Those notices are then shown again.
func (s *Server) readDismissed() []string {
	text, _ := os.ReadFile(s.DismissedFile)
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
}

func (s *Server) listDismissed(w http.ResponseWriter, _ *http.Request) {
	s.dismissing.Lock()
	defer s.dismissing.Unlock()
	reply(w, http.StatusOK, append([]string{}, s.readDismissed()...))
}

func (s *Server) dismiss(w http.ResponseWriter, r *http.Request) {
	ids, ok := readForm[[]string](w, r)
	if !ok {
		return
	}
	s.dismissing.Lock()
	defer s.dismissing.Unlock()

	ids = append(s.readDismissed(), ids...)
	ids = ids[max(0, len(ids)-mostDismissed):]
	err := platform.MakePrivateDir(filepath.Dir(s.DismissedFile))
	if err == nil {
		err = os.WriteFile(s.DismissedFile, []byte(strings.Join(ids, "\n")+"\n"), 0o600)
	}
	if err != nil {
		err = fmt.Errorf("dismissed notices will return when the page is loaded again: %w", err)
	}
	s.answer(w, nil, err)
}
