package archive

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// storeMember opens an archive in dir whose only member has logged a line.
func storeMember(t *testing.T, dir string) (*Archive, *member) {
	a := New(Config{Dir: func(context.Context) (string, error) { return dir, nil }, Logger: slog.New(slog.DiscardHandler)}, nil)
	m := &member{id: strings.Repeat("a", 64), Format: format, Name: "train", LogDriver: "json-file", HasTTY: true}
	m.dir = dir + "/" + dirMembers + "/" + m.id
	m.Rows = m.Rows.with("1.41", []byte("{}"))

	line := `{"log":"loss 0.1\n","stream":"stdout","time":"2027-01-01T00:00:00Z"}` + "\n"
	must(t, os.MkdirAll(m.path(partLayer), 0o700), os.Mkdir(m.path(partLog), 0o700), os.WriteFile(m.path(partLog, "log"), []byte(line), 0o600))
	must(t, m.write(), a.locate(t.Context()))
	return a, m
}

func TestARemovalInPlaceDoesNotMakeALogEmptyOrDamaged(t *testing.T) {
	for _, hasChecksums := range []bool{false, true} {
		a, m := storeMember(t, t.TempDir())
		if hasChecksums {
			must(t, m.recordChecksums(t.Context()))
		}
		readLog := func() (string, error) {
			w, c := httptest.NewRecorder(), newCall(httptest.NewRequest(http.MethodGet, "/?stdout=1", nil))
			c.member = m
			err := a.sendLog(w, c)
			return w.Body.String(), err
		}
		if text, err := readLog(); text != "loss 0.1\n" || err != nil {
			t.Fatalf("the log is %q: %v", text, err)
		}

		err := a.whileUnlisted(m.id, func() error {
			must(t, os.Remove(m.path(partLog, "log")))
			if text, err := readLog(); err == nil || !strings.Contains(err.Error(), "try again") {
				t.Errorf("with checksums %t, the log during the removal is %q: %v", hasChecksums, text, err)
			}
			return syscall.EIO
		})
		if !a.Has(m.id) {
			t.Errorf("the member cannot be removed again after %v", err)
		}
	}
}

func TestAMemberIsRemovedFromAFullDisk(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can mount a small disk")
	}
	dir := t.TempDir()
	must(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, "nr_inodes=20"))
	defer func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) }()
	a, m := storeMember(t, dir)
	for name := dir + "/x"; os.Mkdir(name, 0o700) == nil; {
		name += "x"
	}
	if err := a.moveToScratch(m.id); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}

	must(t, a.drop(t.Context(), m.id))
	if _, err := os.Stat(m.dir); a.Has(m.id) || !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the member is still there: %v", err)
	}
}
