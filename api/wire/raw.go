package wire

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/internal/socket"
)

// goneEvery is how often the client of a raw stream is checked. Reading does not show that it has gone
// if it has ended its half before, or while the other side takes no bytes.
const goneEvery = time.Second

// ServeRaw takes the client's connection over and joins it with far, byte for byte. Each direction
// ends by itself, if far has a CloseWrite. ServeRaw closes both and returns when both directions have
// ended, one has failed, the client has gone, or ctx ends.
func ServeRaw(ctx context.Context, w http.ResponseWriter, far io.ReadWriteCloser, lent *Buffers) {
	client, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		far.Close()
		Fail(w, http.StatusBadRequest, "the connection cannot be taken over: use HTTP/1.1")
		return
	}
	var copying sync.WaitGroup
	defer copying.Wait()
	defer client.Close()
	defer far.Close()
	// Until far has ended its half, any end is an error for the client, also the death of this agent.
	var whole atomic.Bool
	socket.ResetOnClose(client, 1)
	defer func() {
		if !whole.Load() {
			socket.Lowest(client).Close() // TLS would say that all was sent
		}
	}()
	if _, err := io.WriteString(client, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n"); err != nil {
		return
	}
	sent, received := make(chan error, 1), make(chan error, 1)
	early := io.LimitReader(buffered, int64(buffered.Reader.Buffered()))
	copying.Go(func() {
		if _, err := lent.pass(farWriter{far}, io.MultiReader(early, client)); err != nil {
			sent <- err
			return
		}
		closeWrite(far) // if far is broken, reading it fails, too
		sent <- nil
	})
	copying.Go(func() {
		_, err := lent.pass(client, far)
		if err == nil {
			whole.Store(true)
			socket.ResetOnClose(client, 0)
			err = closeWrite(client)
		}
		received <- err
	})
	check, sending := time.Tick(goneEvery), true
	for open := 2; open > 0 && err == nil; {
		select {
		case err = <-sent:
			open, sending = open-1, false
			if err == errUnwanted {
				err = nil
			}
		case err = <-received:
			open--
		case <-check:
			// A client that has got everything may have left its last bytes for a slow reader.
			if (open == 2 || !sending) && socket.Gone(client) {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// errUnwanted means that the far side takes no more. Its last answer must still reach the client.
var errUnwanted = errors.New("the far side has closed the connection")

// farWriter is a writer whose only error is errUnwanted.
type farWriter struct{ io.Writer }

// Write writes p.
func (w farWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if err != nil {
		err = errUnwanted
	}
	return n, err
}

func closeWrite(c io.Closer) error {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return c.Close()
}
