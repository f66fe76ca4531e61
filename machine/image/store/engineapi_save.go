package store

import (
	"archive/tar"
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"path"
	"time"

	"github.com/moby/go-archive/compression"
	"github.com/opencontainers/go-digest"

	"ddocker/machine/image"
)

// saving is a docker save that is being read.
type saving struct {
	engineID string
	tar      *tar.Reader
	passed   map[string]bool // files that have already been read or skipped
	stall    *time.Timer     // ends the save when nothing arrives for too long
	cancel   context.CancelFunc
}

func newSaving(engineID string, body io.Reader, cancel context.CancelFunc, stall *time.Timer) *saving {
	watched := readerFunc(func(p []byte) (int, error) {
		n, err := body.Read(p)
		if n > 0 && stall.Stop() {
			stall.Reset(saveStall)
		}
		return n, err
	})
	return &saving{engineID: engineID, tar: tar.NewReader(watched), passed: map[string]bool{}, stall: stall, cancel: cancel}
}

// close ends the save. It may be called more than once, and concurrently.
func (s *saving) close() {
	s.stall.Stop()
	s.cancel()
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// layerOfSave reads one layer of a save as an uncompressed tar.
type layerOfSave struct {
	io.Reader
	save  *saving
	park  func(*saving)
	stop  func() bool // lets the save continue when the context of open ends
	plain io.Closer
	ended bool
}

// open skips to the file in the save, and then to the offset in the layer.
func (s *saving) open(ctx context.Context, file string, offset int64) (*layerOfSave, error) {
	if offset < 0 {
		return nil, errors.New("the offset is negative")
	}
	l := &layerOfSave{save: s, stop: context.AfterFunc(ctx, s.close)}
	err := s.seek(file)
	if err == nil {
		var plain io.ReadCloser
		if plain, err = compression.DecompressStream(s.tar); err == nil {
			l.Reader, l.plain = plain, plain
			_, err = io.CopyN(io.Discard, plain, offset)
		}
	}
	if err != nil {
		l.Close()
		return nil, errors.Join(err, context.Cause(ctx))
	}
	return l, nil
}

func (s *saving) seek(file string) error {
	for {
		h, err := s.tar.Next()
		if err == io.EOF {
			return fmt.Errorf("docker save has no %s: %w", file, io.ErrUnexpectedEOF)
		} else if err != nil {
			return err
		}
		s.passed[path.Clean(h.Name)] = true
		if path.Clean(h.Name) == file {
			return nil
		}
	}
}

func (l *layerOfSave) Read(p []byte) (int, error) {
	n, err := l.Reader.Read(p)
	l.ended = l.ended || err == io.EOF
	return n, err
}

// Close keeps the save open for another layer if this one was read to its end.
func (l *layerOfSave) Close() error {
	keep := l.stop() && l.ended && l.park != nil
	if !keep {
		l.save.close()
	}
	if l.plain != nil {
		l.plain.Close()
	}
	if keep {
		l.park(l.save)
	}
	return nil
}

// survey is what one pass over a docker save has found.
type survey struct {
	summary
	engineID string
	image    *image.Image      // nil if the image is partial
	files    map[string]string // the files of the layers, by DiffID
}

// summary is the small part of a survey, which is remembered for many images.
type summary struct {
	configID string
	diffIDs  []string
	manifest manifest // without a Config if the save has none for these layers
	partial  bool     // the save has only the manifest
}

// look reads a save to its end. The image is the one whose configuration has the engine's ID. If
// there is none, it is the one with the layers that the engine reports.
func look(in *tar.Reader, engineID string, diffIDs []string) (*survey, error) {
	s := &survey{engineID: engineID, files: map[string]string{}}
	sizes := map[string]int64{}
	docs, manifests := documents{by: map[string]document{}}, map[string]manifest{} // the latter by their configurations
	for {
		h, err := in.Next()
		if err == io.EOF {
			break
		} else if err != nil {
			return nil, err
		}
		if h.Typeflag != tar.TypeReg {
			continue
		}
		content := bufio.NewReader(in)
		if first, _ := content.Peek(1); h.Size <= image.MaxConfigSize && string(first) == "{" {
			var text []byte
			if text, err = io.ReadAll(content); err == nil {
				s.document(text, diffIDs)
				_, err = docs.add(text)
			}
			if m, ok := readManifest(text); ok && m.Config != nil && len(m.Layers) == len(diffIDs) {
				manifests[m.Config.Digest] = m
			}
		} else {
			err = s.layer(path.Clean(h.Name), content, sizes)
		}
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", h.Name, err)
		}
	}
	if s.image == nil {
		m, ok := manifests[docs.config(engineID)]
		if !ok {
			return nil, errors.New("the configuration is missing")
		}
		s.summary = summary{m.Config.Digest, diffIDs, m, true}
		return s, nil
	}
	s.summary = summary{s.image.ID, diffIDs, manifests[s.image.ID], false}
	for i, l := range s.image.Layers {
		if s.files[l.DiffID] == "" {
			return nil, fmt.Errorf("layer %s is missing", l.DiffID)
		}
		s.image.Layers[i].Size = sizes[l.DiffID]
	}
	return s, nil
}

// document reads a JSON file, which may be the image's configuration.
func (s *survey) document(text []byte, diffIDs []string) {
	im, err := image.ParseConfig(text)
	if err == nil && image.HasLayers(im, diffIDs) && (s.image == nil || im.ID == s.engineID) {
		s.image, im.NeedsSave = im, true
	}
}

// layer hashes a file that may be a layer, without its compression.
func (s *survey) layer(file string, content io.Reader, sizes map[string]int64) error {
	plain, err := compression.DecompressStream(content)
	if err != nil {
		return err
	}
	defer plain.Close()
	sum := sha256.New()
	n, err := io.Copy(sum, plain)
	if err != nil {
		return err
	}
	id := digest.NewDigest(digest.SHA256, sum).String()
	s.files[id], sizes[id] = file, n
	return nil
}
