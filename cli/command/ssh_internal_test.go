package command

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

func TestSSHMayAskForAPassphrase(t *testing.T) {
	e := Endpoint{Network: "ssh", address: "gpu1"}
	for typing, want := range map[time.Duration]string{
		20 * time.Second: "",
		40 * time.Second: "cannot reach the ddocker agent at ssh://gpu1: no answer within 30s",
	} {
		synctest.Test(t, func(t *testing.T) {
			here, there := net.Pipe()
			go func() {
				http.ReadRequest(bufio.NewReader(there))
				time.Sleep(typing)
				io.WriteString(there, "HTTP/1.1 200 OK\r\n\r\n")
			}()
			ctx, cancel := context.WithTimeout(t.Context(), e.timeout())
			defer cancel()
			got := ""
			if _, err := greet(ctx, here); err != nil {
				got = e.explain(err)
			}
			here.Close()
			time.Sleep(typing)
			if got != want {
				t.Errorf("typed for %v: %q, want %q", typing, got, want)
			}
		})
	}
}
