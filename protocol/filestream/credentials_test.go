//go:build unix

package filestream

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// makeEntries makes files, links ("a->b") and hard links ("a=>b") in a new working directory.
func makeEntries(t *testing.T, entries ...string) {
	t.Chdir(t.TempDir())
	for _, entry := range entries {
		var err error
		if name, target, ok := strings.Cut(entry, "->"); ok {
			err = os.Symlink(target, name)
		} else if name, target, ok := strings.Cut(entry, "=>"); ok {
			err = os.Link(target, name)
		} else {
			err = errors.Join(os.MkdirAll(filepath.Dir(entry), 0o755), os.WriteFile(entry, []byte("data/"), 0o644))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestAScanLeavesOutCredentialsByAllTheirNames(t *testing.T) {
	makeEntries(t, ".gitignore", ".ddockerignore", "data/a", "data/.env.example", "__pycache__/b", "v/.env/python", "v/c.env->../data", "last->data/a",
		".env", "data/deep/prod.env", "home/.ssh/id", "copy=>home/.ssh/id", "key->home/.ssh/id", "chain->copy", "dots/aws/token", ".aws->dots/aws", ".netrc->/outside",
		".envrc", ".git/config", ".git/modules/lib/a/config", "home/.cache/huggingface/token", "data/token")
	source, err := Scan(t.Context(), ".", Options{})
	if err != nil {
		t.Fatal(err)
	}

	want := []string{".aws", ".env", ".envrc", ".git/config", ".git/modules/lib/a/config", ".netrc", "chain", "copy", "data/deep/prod.env", "dots/aws", "home/.cache/huggingface/token", "home/.ssh", "key", "v/c.env"}
	if !slices.Equal(source.Omitted, want) || source.Files != 7 {
		t.Errorf("%d files, without %q", source.Files, source.Omitted)
	}
	if err := Send(t.Context(), io.Discard, source, nil, nil); err != nil {
		t.Error(err)
	}
}

func TestASourceOfOnlyCredentialsNeedsTheFlag(t *testing.T) {
	makeEntries(t, "d/.env", ".ssh/id", "keys->.ssh")
	for _, path := range []string{"d", "d/.env", ".ssh", ".ssh/id", "keys"} {
		if _, err := Scan(t.Context(), path, Options{}); err == nil || !strings.Contains(err.Error(), "--keep-credentials") {
			t.Errorf("%s: %v", path, err)
		}
		if source, err := Scan(t.Context(), path, Options{KeepsCredentials: true}); err != nil || source.Files != 1 {
			t.Errorf("all of %s: %v", path, err)
		}
	}
}
