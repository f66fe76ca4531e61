package web

import (
	"archive/tar"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"mime"
	"net/http"
	"net/url"
	"path"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stdcopy"

	"ddocker/protocol"
)

// A browser streams a file to its disk only from a link, and a link cannot send the key. So the page asks with its key for a
// download, and gets an address that serves this one file, once.

// download is a file that the agent has begun to send.
type download struct {
	name, mediaType string
	write           func(io.Writer) (int64, error)
	close           func() error
	outcome         chan error // gets one value
}

// offer opens a download at once, so that the page can show a refusal, and answers with its address.
func (s *Server) offer(open func(ctx context.Context, name string, query url.Values) (*download, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
		detach := context.AfterFunc(r.Context(), cancel)
		d, err := open(ctx, r.PathValue("name"), r.URL.Query())
		if err != nil {
			s.answer(w, nil, err)
			return
		}

		// From here on, the download outlasts this request.
		detach()
		closeBody := d.close
		d.close = func() error {
			cancel()
			return closeBody()
		}

		d.outcome = make(chan error, 1)
		ticket := rand.Text()
		s.downloads.Store(ticket, d)
		time.AfterFunc(ticketLife, func() {
			if _, isUnused := s.downloads.LoadAndDelete(ticket); isUnused {
				_ = d.close() // it was only read
				d.outcome <- errors.New("the browser has not fetched the file")
			}
		})
		reply(w, http.StatusOK, "/download/"+ticket)
	}
}

func (s *Server) deliver(w http.ResponseWriter, r *http.Request) {
	offered, ok := s.downloads.LoadAndDelete(r.PathValue("ticket"))
	if !ok {
		refuse(w, http.StatusNotFound, "the address of a download works only once: use the button on the page again")
		return
	}
	d := offered.(*download)
	context.AfterFunc(r.Context(), func() { _ = d.close() }) // also while a silent agent is awaited

	w.Header().Set("Content-Type", d.mediaType)
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": d.name}))
	_, err := d.write(w)
	if err != nil && r.Context().Err() == nil { // otherwise the user has cancelled it
		d.outcome <- fmt.Errorf("%s broke off, so do not use what has arrived: try again when its host answers", d.name)
	} else {
		d.outcome <- nil
	}
	if err != nil {
		panic(http.ErrAbortHandler) // the browser must not take a part for the whole
	}
}

// watchDownload sends one message when the page may have the browser fetch the file, and ends as the download does. A page is not
// told by its browser.
func (s *Server) watchDownload(ctx context.Context, page *websocket.Conn, ticket string) error {
	offered, ok := s.downloads.Load(ticket)
	if !ok {
		return errors.New("its address has expired")
	}
	ctx = page.CloseRead(ctx)
	if err := wsjson.Write(ctx, page, struct{}{}); err != nil {
		return err
	}

	select {
	case err := <-offered.(*download).outcome:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// openLog returns a container's output and errors as one text.
func (s *Server) openLog(ctx context.Context, name string, _ url.Values) (*download, error) {
	is, err := s.Docker.ContainerInspect(ctx, name)
	if err != nil {
		return nil, err
	}
	log, err := s.Docker.ContainerLogs(ctx, name, container.LogsOptions{ShowStdout: true, ShowStderr: true})
	if err != nil {
		return nil, err
	}

	write := func(w io.Writer) (int64, error) { return stdcopy.StdCopy(w, w, log) }
	if is.Config != nil && is.Config.Tty {
		write = func(w io.Writer) (int64, error) { return io.Copy(w, log) }
	}
	return &download{name: path.Base(is.Name) + ".log", mediaType: "text/plain; charset=utf-8", write: write, close: log.Close}, nil
}

// openDataset takes [OWNER/]NAME@VERSION, and the parameter "path" for a part of it.
func (s *Server) openDataset(ctx context.Context, name string, query url.Values) (*download, error) {
	if _, err := protocol.ParseDatasetRef(name); err != nil { // the name must not lead to another route
		return nil, err
	}
	answer, err := s.Send(ctx, http.MethodGet, protocol.FillPath(protocol.PathDatasetArchive, name), url.Values{"path": query["path"]})
	if err != nil {
		return nil, err
	}
	return asArchive(answer, path.Base(name), query.Get("path")), nil
}

// openFiles returns the parameter "path" of a container, or its target if it is a link. A relative path starts at the working
// directory.
func (s *Server) openFiles(ctx context.Context, name string, query url.Values) (*download, error) {
	is, err := s.Docker.ContainerInspect(ctx, name)
	if err != nil {
		return nil, err
	}
	from := query.Get("path")
	if !path.IsAbs(from) && is.Config != nil {
		from = path.Join("/", is.Config.WorkingDir, from)
	}

	// After an error, the request for the archive gets the same one, with its text.
	target := from
	if stat, err := s.Docker.ContainerStatPath(ctx, is.ID, from); err == nil && path.IsAbs(stat.LinkTarget) {
		target = stat.LinkTarget
	} else if err == nil && stat.LinkTarget != "" {
		target = path.Join(path.Dir(path.Clean(from)), stat.LinkTarget)
	}
	answer, err := s.Send(ctx, http.MethodGet, "/containers/"+is.ID+"/archive", url.Values{"path": {target}})
	if err != nil {
		return nil, err
	}

	// Such an archive breaks off, and a browser would not say why.
	if gap := answer.Header.Get(protocol.HeaderIncomplete); gap != "" {
		answer.Body.Close()
		return nil, fmt.Errorf(`%s: "ddocker jobs fetch %s PATH" copies the rest`, gap, path.Base(is.Name))
	}
	return asArchive(answer, path.Base(is.Name), from), nil
}

// asArchive names the archive of a path after that, and after what has it.
func asArchive(answer *http.Response, name, from string) *download {
	if base := path.Base(from); base != "." && base != "/" {
		name += "-" + base
	}
	write := func(w io.Writer) (int64, error) { return copyArchive(w, answer.Body) }
	return &download{name: name + ".tar", mediaType: "application/x-tar", write: write, close: answer.Body.Close}
}

// archiveEnd is the size of the two empty blocks with which a tar ends.
const archiveEnd = 1024

// copyArchive fails unless the tar is whole. An engine that meets an error in the middle ends its answer as if all were well.
func copyArchive(w io.Writer, archive io.Reader) (int64, error) {
	counted := &io.LimitedReader{R: io.TeeReader(archive, w), N: math.MaxInt64}
	for entries := tar.NewReader(counted); ; {
		before := counted.N
		_, err := entries.Next()
		switch {
		case err == io.EOF && before-counted.N >= archiveEnd:
			_, err = io.Copy(io.Discard, counted)
			return math.MaxInt64 - counted.N, err
		case err == io.EOF:
			return 0, io.ErrUnexpectedEOF
		case err != nil:
			return 0, err
		}
		if _, err := io.Copy(io.Discard, entries); err != nil {
			return 0, err
		}
	}
}
