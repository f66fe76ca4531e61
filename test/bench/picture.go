package main

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/docker/docker/client"
	"github.com/opencontainers/go-digest"
)

// treesAt is where make bench puts environments of conda-forge.
const treesAt = "bin/training"

// tree is one of those environments.
type tree struct {
	dir   string
	files []treeFile // the regular ones, in the order of their paths
	bytes int64
}

type treeFile struct {
	path string // below the tree's directory
	size int64
}

func readTree(dir string) (t tree, err error) {
	if t.dir, err = filepath.Abs(dir); err != nil {
		return t, err
	}
	err = fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			t.files, t.bytes = append(t.files, treeFile{path, info.Size()}), t.bytes+info.Size()
		}
		return err
	})
	if err != nil {
		return t, fmt.Errorf("read %s, which make bench builds: %w", dir, err)
	}
	return t, nil
}

// cut divides the tree's files into parts of at most these sizes. A file goes into the first part in which it fits, if there is one.
func (t tree) cut(sizes ...int64) [][]string {
	parts, used := make([][]string, len(sizes)), make([]int64, len(sizes))
	for _, f := range t.files {
		for i := range parts {
			if used[i]+f.size <= sizes[i] {
				parts[i], used[i] = append(parts[i], f.path), used[i]+f.size
				break
			}
		}
	}
	return parts
}

// picture is an image whose layers are files.
type picture struct {
	name   string
	layers []layer // bottom first
}

type layer struct {
	file   string
	diffID string
	moved  int64 // size of the file, in bytes
}

// newLayer writes these files of a directory as a tar, with gzip if the name of the result ends so.
func newLayer(ctx context.Context, result, dir string, files []string) (layer, error) {
	file, err := os.Create(result)
	if err != nil {
		return layer{}, err
	}
	var to io.Writer = file
	finish := func() error { return nil }
	if strings.HasSuffix(result, ".gz") {
		packer := gzip.NewWriter(file)
		to, finish = packer, packer.Close
	}

	sum := digest.SHA256.Digester()
	pack := exec.CommandContext(ctx, "tar", "-cC", dir, "--null", "--verbatim-files-from", "-T", "-")
	pack.Stdin, pack.Stdout, pack.Stderr = strings.NewReader(strings.Join(files, "\x00")), io.MultiWriter(to, sum.Hash()), os.Stderr
	err = errors.Join(pack.Run(), finish())
	size, fault := file.Seek(0, io.SeekCurrent)
	return layer{result, sum.Digest().String(), size}, errors.Join(err, fault, file.Close())
}

func copyFile(to io.Writer, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = io.Copy(to, file)
	return err
}

// moved returns the total size of the layers' files, in bytes.
func (p picture) moved() (n int64) {
	for _, l := range p.layers {
		n += l.moved
	}
	return n
}

// archive writes the image for docker load.
func (p picture) archive(to io.Writer) error {
	var files, diffIDs []string
	t := tar.NewWriter(to)
	for i, l := range p.layers {
		files, diffIDs = append(files, l.diffID[len("sha256:"):]+".tar"), append(diffIDs, l.diffID)
		if err := t.WriteHeader(&tar.Header{Name: files[i], Mode: 0o644, Size: l.moved}); err != nil {
			return err
		}
		if err := copyFile(t, l.file); err != nil {
			return err
		}
	}
	return errors.Join(
		document(t, "config.json", map[string]any{
			"architecture": "amd64", "os": "linux", "created": "2020-02-02T02:02:02Z", "config": map[string]any{},
			"rootfs": map[string]any{"type": "layers", "diff_ids": diffIDs},
		}),
		document(t, "manifest.json", []any{map[string]any{"Config": "config.json", "RepoTags": []string{p.name}, "Layers": files}}),
		t.Close())
}

func document(t *tar.Writer, name string, content any) error {
	text, err := json.Marshal(content)
	if err != nil {
		return err
	}
	if err := t.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(text))}); err != nil {
		return err
	}
	_, err = t.Write(text)
	return err
}

// take loads the image.
func (s *site) take(ctx context.Context, p picture) error {
	r, w := io.Pipe()
	go func() { w.CloseWithError(p.archive(w)) }()
	return errors.Join(s.load(ctx, r), r.Close())
}

// load does the same as docker load.
func (s *site) load(ctx context.Context, archive io.Reader) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	resp, err := s.ImageLoad(ctx, archive, client.ImageLoadWithQuiet(true))
	if err != nil {
		return fmt.Errorf("load through %s: %w", s.name, err)
	}
	defer resp.Body.Close()
	if err := outcome(resp.Body); err != nil {
		return fmt.Errorf("load through %s: %w", s.name, err)
	}
	return nil
}

// outcome reads a stream of JSON messages to its end. It returns the first error in the messages.
func outcome(r io.Reader) (err error) {
	lines := json.NewDecoder(r)
	for {
		var line struct{ Error string }
		switch fault := lines.Decode(&line); {
		case errors.Is(fault, io.EOF):
			return err
		case fault != nil:
			return fault
		case line.Error != "" && err == nil:
			err = errors.New(line.Error)
		}
	}
}
