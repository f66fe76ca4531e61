//go:build unix

package filestream

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// makeTree writes files, and links for the texts that begin with "->".
func makeTree(t *testing.T, files map[string]string) {
	t.Chdir(t.TempDir())
	for name, text := range files {
		err := os.MkdirAll(filepath.Dir(name), 0o755)
		if target, isLink := strings.CutPrefix(text, "->"); isLink {
			err = errors.Join(err, os.Symlink(target, name))
		} else {
			err = errors.Join(err, os.WriteFile(name, []byte(text), 0o644))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestLinksThatLeadOutsideAreFollowed(t *testing.T) {
	makeTree(t, map[string]string{
		"blobs/1": "weights", "blobs/2": "->1", "home/huggingface": "->../cache", "home/.ssh/id": "secret",
		"cache/token": "secret", "cache/rows": "rows", "cache/.env": "->settings", "cache/settings": "secret",
		"model/weights": "->../blobs/2", "model/again": "->weights", "model/own": "own", "model/inside": "->own",
		"model/hf": "->../home/huggingface", "model/key": "->../home/.ssh/id",
	})
	if _, err := Scan(t.Context(), "model", Options{}); err == nil || !strings.Contains(err.Error(), "add -L") {
		t.Errorf("without the option: %v", err)
	}

	var stream bytes.Buffer
	source, err := Scan(t.Context(), "model", Options{FollowsLinks: true})
	if err == nil {
		err = Send(t.Context(), &stream, source, nil, nil)
	}
	if err != nil {
		t.Fatal(err)
	}

	got, in := fmt.Sprint(source.Omitted), NewReader(&stream)
	for e, err := range in.Headers() {
		text, unread := io.ReadAll(io.LimitReader(in, e.Size))
		if e.IsFile() {
			_, unread = in.ReadHash()
		}
		if err := errors.Join(err, unread); err != nil {
			t.Fatal(err)
		}
		got += fmt.Sprintf(" %c:%s=%s%s", e.Kind, e.Path, text, e.Target)
	}
	if want := "[hf/.env hf/settings hf/token key] f:again=weights d:hf= f:hf/rows=rows l:inside=own f:own=own f:weights=weights"; got != want {
		t.Errorf("got %s", got)
	}
}

func TestALinkThatCannotBeFollowedIsNamed(t *testing.T) {
	for target, words := range map[string]string{"../none": `cannot follow the link "l"`, "l": `cannot follow the link "l"`, "..": "in a circle"} {
		makeTree(t, map[string]string{"set/a": "1", "set/l": "->" + target})
		if _, err := Scan(t.Context(), "set", Options{FollowsLinks: true}); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: got %v, want %s", target, err, words)
		}
	}
}
