package web

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"path"
	"time"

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

		ticket := rand.Text()
		s.downloads.Store(ticket, d)
		time.AfterFunc(ticketLife, func() {
			if _, isUnused := s.downloads.LoadAndDelete(ticket); isUnused {
				_ = d.close() // it was only read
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
	if _, err := d.write(w); err != nil {
		panic(http.ErrAbortHandler) // the browser must not take a part for the whole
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
	return &download{path.Base(is.Name) + ".log", "text/plain; charset=utf-8", write, log.Close}, nil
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
	write := func(w io.Writer) (int64, error) { return io.Copy(w, answer.Body) }
	return &download{name + ".tar", "application/x-tar", write, answer.Body.Close}
}
