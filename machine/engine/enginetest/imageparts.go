package enginetest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/docker/docker/api/types/container"
)

const gzipMagic = "\x1f\x8b"

// parts are the contents of an image as it is transferred.
type parts struct {
	config []byte   // JSON of a spec
	tars   [][]byte // the layers, bottom first
}

// spec is an image's configuration, with the fields that the twin uses.
type spec struct {
	Architecture string            `json:"architecture"`
	Author       string            `json:"author,omitempty"`
	Comment      string            `json:"comment,omitempty"`
	Config       *container.Config `json:"config"`
	// Committed is the configuration of the container that the image was made of.
	Committed *container.Config `json:"container_config,omitempty"`
	Created   time.Time         `json:"created"`
	History   []step            `json:"history"`
	OS        string            `json:"os"`
	RootFS    *rootFS           `json:"rootfs"`
}

// step is one entry of an image's history.
type step struct {
	Created    time.Time `json:"created"`
	CreatedBy  string    `json:"created_by,omitempty"`
	Author     string    `json:"author,omitempty"`
	Comment    string    `json:"comment,omitempty"`
	EmptyLayer bool      `json:"empty_layer,omitempty"`
}

type rootFS struct {
	Type    string   `json:"type"`
	DiffIDs []string `json:"diff_ids"`
}

func parseSpec(config []byte) (s spec, err error) {
	if err := json.Unmarshal(config, &s); err != nil {
		return spec{}, err
	}
	if s.RootFS == nil {
		return spec{}, errors.New("invalid image JSON, no RootFS key")
	}
	if s.Config == nil {
		s.Config = &container.Config{}
	}
	return s, nil
}

// encode returns the configuration as JSON. It cannot fail.
func (s spec) encode() []byte {
	b, _ := json.Marshal(s)
	return b
}

// add adds a layer on top, and its entry in the history.
func (s *spec) add(tar []byte, told step) {
	fs := rootFS{Type: "layers"}
	if s.RootFS != nil {
		fs.DiffIDs = append(fs.DiffIDs, s.RootFS.DiffIDs...)
	}
	fs.DiffIDs = append(fs.DiffIDs, digest(tar))
	s.RootFS = &fs
	s.History = append(s.History[:len(s.History):len(s.History)], told)
}

// build makes an image with one layer for each element of contents. Its date is the start of
// testing/synctest's clock, so that equal contents make equal images and no image is from the
// future.
func build(contents [][]byte) parts {
	var tars [][]byte
	for _, content := range contents {
		tars = append(tars, tarOf("file", content))
	}
	return buildOf(tars)
}

func buildOf(tars [][]byte) parts {
	born := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	s := spec{
		Architecture: "amd64", OS: "linux", Created: born, RootFS: &rootFS{Type: "layers"},
		Config: &container.Config{Cmd: []string{"/bin/sh"}},
	}
	p := parts{tars: tars}
	for _, tar := range tars {
		s.add(tar, step{Created: born, CreatedBy: "COPY file / # twin"})
	}
	p.config = s.encode()
	return p
}

// tarOf returns a tar with a single file.
func tarOf(name string, content []byte) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	w.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(content)), Format: tar.FormatUSTAR})
	w.Write(content)
	w.Close()
	return b.Bytes()
}

// contentSize returns the total size of the files in a tar. It fails if b is not a tar.
func contentSize(b []byte) (size int64, err error) {
	r := tar.NewReader(bytes.NewReader(b))
	for {
		h, err := r.Next()
		if err == io.EOF {
			return size, nil
		}
		if err != nil {
			return size, err
		}
		size += h.Size
	}
}

// inflate decompresses b if it is compressed with gzip.
func inflate(b []byte) ([]byte, error) {
	if !bytes.HasPrefix(b, []byte(gzipMagic)) {
		return b, nil
	}
	z, err := gzip.NewReader(bytes.NewReader(b))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(z, defaultDisk))
}
