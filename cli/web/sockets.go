package web

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"ddocker/cli/access"
)

// socket serves a stream of a container as a WebSocket: of plain requests, a browser has only six under way
// for all its tabs. Binary messages are the container's bytes, text messages are JSON. An error is sent last.
func (s *Server) socket(serve func(ctx context.Context, page *websocket.Conn, name string) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		page, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{s.key}})
		if err != nil {
			return // Accept has answered
		}
		defer page.Close(websocket.StatusNormalClosure, "")
		if err := serve(r.Context(), page, r.PathValue("name")); err != nil {
			wsjson.Write(r.Context(), page, step{Error: s.Describe(err)})
		}
	}
}

func (s *Server) watchServices(ctx context.Context, page *websocket.Conn, name string) error {
	ctx = page.CloseRead(ctx)
	return s.services.Watch(ctx, name, func(list []access.Service) bool { return wsjson.Write(ctx, page, list) == nil })
}

// screen is where the page shows a container's output. A browser takes messages without limit, so the page says
// when it has shown one, and only a few may be under way.
type screen struct {
	ctx     context.Context // ends when the page has gone
	page    *websocket.Conn
	unshown chan struct{}
}

// request is a text message of the page.
type request struct {
	Shown         bool
	Rows, Columns uint
}

// newScreen starts to read the page's messages. Keys and sizes go to the shell, which may be nil.
func newScreen(ctx context.Context, page *websocket.Conn, shell *access.Shell) *screen {
	present, gone := context.WithCancel(ctx)
	s := &screen{present, page, make(chan struct{}, 4)}
	// A program may read no keys until its output is shown. So they wait here: 16 MiB of the page's messages.
	keys := make(chan []byte, 1024)
	go func() {
		for data := range keys {
			shell.Write(data) // a broken connection also shows in the output
		}
	}()
	go func() {
		defer gone()
		defer close(keys)
		for {
			var w request
			switch kind, data, err := page.Read(ctx); {
			case err != nil, len(keys) == cap(keys):
				return
			case kind == websocket.MessageBinary && shell != nil:
				keys <- data
			case json.Unmarshal(data, &w) != nil:
				return
			case w.Shown && len(s.unshown) > 0:
				<-s.unshown
			case w.Rows > 0 && shell != nil:
				shell.Resize(ctx, w.Rows, w.Columns)
			}
		}
	}()
	return s
}

func (s *screen) Write(p []byte) (int, error) {
	select {
	case s.unshown <- struct{}{}:
		return len(p), s.page.Write(s.ctx, websocket.MessageBinary, p)
	case <-s.ctx.Done():
		return 0, s.ctx.Err()
	}
}

// show sends what output writes. Engines send each line by itself; the buffer of a pipe joins those that come
// while the page is busy.
func (s *screen) show(output func(io.Writer) (int64, error)) error {
	joined, lines, err := os.Pipe()
	if err != nil {
		return err
	}
	defer joined.Close()
	ended := make(chan error, 1)
	go func() {
		defer lines.Close()
		_, err := output(lines)
		ended <- err
	}()
	if _, err := io.Copy(s, joined); err != nil {
		return err
	}
	return <-ended
}

func (s *Server) terminal(ctx context.Context, page *websocket.Conn, name string) error {
	attended, hangUp := context.WithCancel(ctx)
	defer hangUp()
	shell, err := access.OpenShell(attended, s.Cluster, name)
	if err != nil {
		return err
	}
	out := newScreen(ctx, page, shell)
	context.AfterFunc(out.ctx, hangUp)
	if err := out.show(func(w io.Writer) (int64, error) { return io.Copy(w, shell) }); err != nil {
		return err
	}
	if !shell.HasEnded(out.ctx) {
		return errors.New("the connection was lost, and the shell with it")
	}
	return nil
}
