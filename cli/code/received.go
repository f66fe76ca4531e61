package code

import (
	"archive/tar"
	"errors"
	"io"
	"path"
	"strings"

	"ddocker/protocol"
)

// ReadLayer returns the layer in an answer of [protocol.PathMemberCode].
func ReadLayer(r io.Reader) (*Layer, error) {
	p, err := startLayer()
	if err != nil {
		return nil, err
	}
	if err := p.finish(p.readEntries(r)); err != nil {
		p.Close()
		return nil, err
	}
	p.Content = p.digestContent()
	return p.Layer, nil
}

func (p *packer) readEntries(r io.Reader) error {
	for in := tar.NewReader(r); ; {
		h, err := in.Next()
		switch {
		case errors.Is(err, io.EOF):
			_, err = io.Copy(io.Discard, r) // the answer may have broken off between two entries
			return err
		case err != nil:
			return err
		case h.PAXRecords[protocol.PAXPrivate] != "":
			p.Private = append(p.Private, relative(h.Name))
			continue
		}

		if err := p.writeEntry(h, in); err != nil {
			return err
		}
		if h.Typeflag != tar.TypeDir && path.Base(h.Name) != opaque {
			p.Files, p.Bytes = p.Files+1, p.Bytes+h.Size
		}
	}
}

// relative returns the path below [Dir] for the name of an entry.
func relative(name string) string { return strings.TrimPrefix(name, Dir[1:]+"/") }
