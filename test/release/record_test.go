//go:build release

package release

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ddocker/test/lab"
)

// recordings has a directory for each release.
const recordings = "../stored/testdata"

// TestRecord records the releases that have no directory yet. "make record-release" runs it.
func TestRecord(t *testing.T) {
	for _, r := range releases {
		dir := filepath.Join(recordings, r.commit)
		if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
			t.Run(r.commit, func(t *testing.T) { record(t, r, dir) })
		}
	}
}

func record(t *testing.T, r release, dir string) {
	c := found(t, r, hostsWithReader)
	// The reader saves its whole state during the first rest, and writes its journal during the second.
	for _, step := range []string{"fill", "rest", "work", "rest"} {
		c.play(step)
	}
	reader := c.findReader()
	c.play("finish")
	listed := c.play("list")
	c.kill(c.Hosts()...)

	files := map[string][]byte{
		"listed.txt":             []byte(listed),
		"voter.tar.gz":           c.packStores(c.Host(1)),
		"restarted-voter.tar.gz": c.packStores(c.Host(3)),
		"reader.tar.gz":          c.packStores(reader),
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// findReader also checks that h1 and h3 still vote.
func (c *cluster) findReader() *lab.Host {
	c.t.Helper()
	roles := strings.Fields(c.Host(1).DDocker(c.t, "nodes", "--format", "{{.Role}}"))
	votes := func(i int) bool { return roles[i] == "leader" || roles[i] == "voter" }
	reader := slices.Index(roles, "reader")
	if reader < 0 || !votes(0) || !votes(2) {
		c.t.Fatalf("the hosts have the roles %s: want a reader, and votes for h1 and h3", roles)
	}
	return c.Hosts()[reader]
}

// packStores returns the directory raft of a host as a compressed tar.
func (c *cluster) packStores(h *lab.Host) []byte {
	c.t.Helper()
	var plain, packed bytes.Buffer
	archive := tar.NewWriter(&plain)
	err := archive.AddFS(os.DirFS(filepath.Join(c.Dir, h.Name(), "state", "raft")))
	if err := errors.Join(err, archive.Close()); err != nil {
		c.t.Fatal(err)
	}

	root, err := lab.Root()
	if err != nil {
		c.t.Fatal(err)
	}
	for _, private := range []string{"PRIVATE KEY", "never-in-the-log", root + "/", filepath.Dir(c.old)} {
		if bytes.Contains(plain.Bytes(), []byte(private)) {
			c.t.Fatalf("the stores of %s contain %q", h.Name(), private)
		}
	}

	packer := gzip.NewWriter(&packed)
	_, err = plain.WriteTo(packer)
	if err := errors.Join(err, packer.Close()); err != nil {
		c.t.Fatal(err)
	}
	return packed.Bytes()
}
