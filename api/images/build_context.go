package images

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path"
	"sync/atomic"

	"github.com/moby/go-archive/compression"

	"ddocker/api/fleet"
	"ddocker/api/wire"
)

// maxDockerfile is the size of the largest Dockerfile that is read.
const maxDockerfile = 16 << 20

// sendBuild passes a request to /build on to a node's engine, and prepares the images that its Dockerfile names. The Dockerfile may
// be anywhere in a context of any size, so that happens on the way: an engine begins only when it has the whole context. After a
// refusal, nothing more is written to w.
func (a *Images) sendBuild(w http.ResponseWriter, c *fleet.Call, node string, targets []string) error {
	query := c.URL.Query()
	if query.Get("remote") != "" {
		err := a.refuseUnchecked(c, node, "the request does not have the Dockerfile", `use "ddocker build", or docker build with buildx or DOCKER_BUILDKIT=0`)
		if err == nil {
			a.Send(w, c, node, c.Ref)
		}
		return err
	}

	var given map[string]*string
	_ = json.Unmarshal([]byte(query.Get("buildargs")), &given) // withOwnCache has refused invalid arguments

	out, answer := *c, &refusable{ResponseWriter: w}
	out.Request = c.Request.Clone(c.Context())
	body, packed := io.Pipe()
	out.Body, out.ContentLength, out.GetBody = body, -1, nil
	aborted := make(chan any, 1) // the proxy panics when an answer breaks off
	go func() {
		defer func() { aborted <- recover() }()
		defer func() { _ = body.Close() }() // cannot fail for a pipe
		a.Send(answer, &out, node, c.Ref)
	}()

	var refusal error
	endClaims := func() {}
	defer func() { endClaims() }()
	err := RepackContext(packed, c.Body, query.Get("dockerfile"), func(dockerfile, doubt string) error {
		var bases []string
		if doubt == "" {
			bases, doubt = BaseImages(dockerfile, given, usesBuildKit(c))
		}
		if refusal = a.prepareBases(c, node, bases); refusal == nil && doubt != "" {
			refusal = a.refuseUnchecked(c, node, doubt, `correct that, or use docker build with buildx`)
		}
		if refusal == nil {
			endClaims = a.claimBases(c, node, bases, targets)
		}
		return refusal
	})
	if hasEngineEnded := errors.Is(err, io.ErrClosedPipe); refusal == nil && err != nil && !hasEngineEnded {
		refusal = wire.Invalid("read the build's context: %s", err)
	}

	answer.isRefused.Store(refusal != nil)
	packed.CloseWithError(err)
	if cause := <-aborted; cause != nil && refusal == nil {
		panic(cause)
	}
	return refusal
}

// RepackContext copies a build's context as a plain archive. Before the archive's end, it calls check with the text of the
// Dockerfile, or with the reason why it has none. The Dockerfile is then repeated, because a link could let another entry replace it.
func RepackContext(to io.Writer, context io.Reader, file string, check func(dockerfile, doubt string) error) error {
	plain, err := compression.DecompressStream(context)
	if err != nil {
		return err
	}
	defer plain.Close()

	buffered := bufio.NewReaderSize(plain, 64<<10)
	if head, _ := buffered.Peek(262); len(head) < 262 || string(head[257:]) != "ustar" {
		if err := check("", "the context is no tar archive"); err != nil {
			return err
		}
		_, err := buffered.WriteTo(to)
		return err
	}

	// Engines take "dockerfile" if there is no "Dockerfile".
	wanted := path.Clean("/" + cmp.Or(file, "Dockerfile"))
	fallback := wanted
	if path.Base(wanted) == "Dockerfile" {
		fallback = path.Join(path.Dir(wanted), "dockerfile")
	}

	sent := bufio.NewWriterSize(to, 64<<10)
	in, out := tar.NewReader(buffered), tar.NewWriter(sent)
	var last *tar.Header
	var text []byte
	hasLinks := false
	for {
		h, err := in.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if h.Format = tar.FormatPAX; h.Typeflag == tar.TypeGNUSparse {
			h.Typeflag = tar.TypeReg // the reader has filled its holes
		}

		content := io.Reader(in)
		hasLinks = hasLinks || h.Typeflag == tar.TypeSymlink || h.Typeflag == tar.TypeLink
		name := path.Clean("/" + h.Name)
		if isDockerfile := name == wanted || name == fallback && last == nil; isDockerfile && h.Typeflag == tar.TypeReg && h.Size <= maxDockerfile {
			if text, err = io.ReadAll(in); err != nil {
				return err
			}
			last, content = h, bytes.NewReader(text)
		}
		if err := writeEntry(out, h, content); err != nil {
			return err
		}
	}

	// A server notices that its client has gone only after the end of the body.
	if _, err := buffered.WriteTo(io.Discard); err != nil {
		return err
	}

	if last == nil || hasLinks && path.Clean("/"+last.Name) != wanted { // a link could bring the name that precedes the fallback
		err = check("", "the context has no regular file "+wanted[1:])
	} else if err = check(string(text), ""); err == nil {
		err = writeEntry(out, last, bytes.NewReader(text))
	}
	if err != nil {
		return err
	}
	return errors.Join(out.Close(), sent.Flush())
}

func writeEntry(out *tar.Writer, h *tar.Header, content io.Reader) error {
	if err := out.WriteHeader(h); err != nil {
		return err
	}
	_, err := io.Copy(out, content)
	return err
}

// refusable is an answer that drops what follows a refusal: the engine's complaint about a context that broke off.
type refusable struct {
	http.ResponseWriter
	isRefused atomic.Bool
}

// WriteHeader passes the status on until then.
func (r *refusable) WriteHeader(status int) {
	if !r.isRefused.Load() {
		r.ResponseWriter.WriteHeader(status)
	} else {
		r.Header().Del("Content-Length")
	}
}

// Write passes the body on until then.
func (r *refusable) Write(p []byte) (int, error) {
	if r.isRefused.Load() {
		return len(p), nil
	}
	return r.ResponseWriter.Write(p)
}

// FlushError flushes until then: it would send a status.
func (r *refusable) FlushError() error {
	if r.isRefused.Load() {
		return nil
	}
	return http.NewResponseController(r.ResponseWriter).Flush()
}
