package streams

import (
	"encoding/binary"
	"net/http"

	"github.com/docker/docker/api/types/versions"
	"github.com/docker/docker/pkg/stdcopy"
)

// Frames follows the output of a container as it passes, to know where a message can be inserted.
// Without a terminal, the output consists of frames: one byte for the kind, three zeros, the
// length in four bytes, and the data.
type Frames struct {
	raw    bool // the output of a terminal, which has no frames
	begun  bool // the first header is complete
	header [8]byte
	have   int    // bytes of the header read so far
	left   uint32 // bytes left in the current frame
}

// NewFrames returns the Frames for an engine's answer. If the headers do not say whether the
// output has frames, the first bytes decide.
func NewFrames(r *http.Response, version string) Frames {
	kind := r.Header.Get("Content-Type")
	// Before API version 1.42 engines called every stream raw.
	return Frames{raw: kind == "application/vnd.docker.raw-stream" && version != "" && versions.GreaterThanOrEqualTo(version, "1.42")}
}

// Advance reads the next bytes of the output.
func (f *Frames) Advance(p []byte) {
	for len(p) > 0 && !f.raw {
		if f.left > 0 {
			n := min(int64(f.left), int64(len(p)))
			f.left -= uint32(n)
			p = p[n:]
			continue
		}
		n := copy(f.header[f.have:], p)
		f.have += n
		p = p[n:]
		if !f.begun && !f.framed() {
			f.raw = true
		}
		if f.have == len(f.header) {
			f.begun, f.have, f.left = true, 0, binary.BigEndian.Uint32(f.header[4:])
		}
	}
}

// framed reports whether the bytes so far can be the start of a frame's header.
func (f *Frames) framed() bool {
	for i, b := range f.header[:min(f.have, 4)] {
		if b > byte(stdcopy.Systemerr) || i > 0 && b != 0 {
			return false
		}
	}
	return true
}

// Message returns the bytes that show the client a sentence, or nil in the middle of a frame. With
// frames, docker treats the sentence as an error of the daemon, and the command fails.
func (f *Frames) Message(sentence string) []byte { return f.insert(stdcopy.Systemerr, sentence) }

// Line is like [Frames.Message], but the client takes the sentence for a line of the container's output.
func (f *Frames) Line(sentence string) []byte { return f.insert(stdcopy.Stderr, sentence+"\n") }

func (f *Frames) insert(kind stdcopy.StdType, sentence string) []byte {
	switch {
	case f.raw:
		return []byte("\r\n" + sentence + "\r\n")
	case f.have > 0 || f.left > 0:
		return nil
	}
	head := [8]byte{byte(kind)}
	binary.BigEndian.PutUint32(head[4:], uint32(len(sentence)))
	return append(head[:], sentence...)
}
