package command

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheLastRouteComesFirstButDirectOnesGetAMoment(t *testing.T) {
	login := &SSHLogin{SSH: "ssh://a", Spares: []Spare{{Name: "b"}}}
	for last, want := range map[string]string{
		"": "/5s ssh://a/5s b/5s", "ssh://a": "/300ms ssh://a/5s b/5s /5s", "b": "/300ms b/5s ssh://a/5s /5s", "gone": "/300ms ssh://a/5s b/5s /5s",
	} {
		var got []string
		for _, try := range planAttempts(login, route{SSH: last}) {
			got = append(got, fmt.Sprint(try.ssh, "/", try.patience))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("after %q: %q, want %s", last, got, want)
		}
	}
}

func TestASilentAgentCostsOnlyItsHeadStart(t *testing.T) {
	server := httptest.NewTLSServer(nil) // only for its certificate
	server.Close()
	synctest.Test(t, func(t *testing.T) {
		dial := func(ctx context.Context, _, agent string) (net.Conn, error) {
			switch agent {
			case "silent":
				<-ctx.Done()
				return nil, ctx.Err()
			case "refuses":
				return nil, io.EOF
			}
			here, there := net.Pipe()
			secured := tls.Server(there, &tls.Config{SessionTicketsDisabled: true, Certificates: server.TLS.Certificates})
			go func() { _, _ = io.Copy(io.Discard, secured) }() // it ends with an error when the client hangs up
			return here, nil
		}
		for agents, want := range map[string]time.Duration{"up silent": 0, "refuses up": 0, "silent silent up": 2 * headStart, "silent refuses": dialTimeout} {
			began, list := time.Now(), strings.Fields(agents)
			conn, _ := dialFirst(t.Context(), dial, list, &tls.Config{InsecureSkipVerify: true}, dialTimeout, new(unreachableError))
			if took := time.Since(began); took != want || (conn != nil) != slices.Contains(list, "up") {
				t.Errorf("%s: %v after %v, want %v", agents, conn, took, want)
			}
			if conn != nil {
				conn.Close()
			}
		}
	})
}
