package agent

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/user"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/agent/link"
	"ddocker/machine/accounts"
	"ddocker/protocol"
)

func TestAKeyOfALoginEndsWithAllItsRequests(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		var uid atomic.Uint32
		var deleted atomic.Bool
		find := func(key string) (*user.User, error) {
			if key != "71302" || deleted.Load() {
				return nil, user.UnknownUserError(key)
			}
			return &user.User{Username: "mira", Uid: key}, nil
		}
		here, there := w.hosts[0], w.hosts[1]
		here.stop()
		here.start(func(c *link.Config) {
			c.PeerUser = func(net.Conn) (uint32, error) { return uid.Load(), nil }
			c.Directory = &accounts.Directory{ByID: find, ByName: find}
		})
		w.whole()
		public, private, _ := ed25519.GenerateKey(nil)
		hash := fmt.Sprintf("%x", sha256.Sum256(must(x509.MarshalPKIXPublicKey(public))))
		logIn := func(as uint32, want string) {
			t.Helper()
			uid.Store(as)
			defer uid.Store(0)
			w.web.CloseIdleConnections() // the user is that of the connection
			defer w.web.CloseIdleConnections()
			if err := here.post(protocol.PathLogin+"?hash="+hash, new(protocol.Login)); !strings.Contains(fmt.Sprint(err), want) {
				t.Fatalf("user %d: %v, want %s", as, err, want)
			}
		}
		logIn(0, "root cannot log in")
		logIn(5, "cannot confirm the account 5")
		logIn(71302, "<nil>")
		deleted.Store(true)
		logIn(71302, "cannot confirm the account mira")
		time.Sleep(time.Second)

		about := new(x509.Certificate)
		cert := tls.Certificate{Certificate: [][]byte{must(x509.CreateCertificate(rand.Reader, about, about, public, private))}, PrivateKey: private}
		laptop := &http.Transport{DialTLSContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return link.DialTLS(ctx, w.desk, addr, &tls.Config{Certificates: []tls.Certificate{cert}, InsecureSkipVerify: true})
		}}
		defer laptop.CloseIdleConnections()
		ask := func(method, path string, body io.Reader) string {
			resp, err := laptop.RoundTrip(must(http.NewRequestWithContext(t.Context(), method, "https://"+there.ip+":7722"+path, body)))
			if err != nil {
				return err.Error()
			}
			defer resp.Body.Close()
			text, _ := io.ReadAll(resp.Body)
			return string(text)
		}
		w.wantSaid(ask(http.MethodGet, protocol.PathUserKeys, nil), `"User":"mira"`)
		w.wantSaid(ask(http.MethodPost, protocol.PathLogin+"?hash="+hash, nil), "cannot request a new key while logged in with a key")

		upload := must(laptop.DialTLSContext(t.Context(), "", there.ip+":7722"))
		defer upload.Close()
		io.WriteString(upload, "POST /images/load HTTP/1.1\r\nHost: ddocker\r\nContent-Length: 9999\r\n\r\n")
		ended := make(chan string, 2)
		go func() { ended <- ask(http.MethodGet, "/events", nil) }()
		go func() { text, _ := io.ReadAll(upload); ended <- string(text) }()
		if time.Sleep(3 * time.Second); len(ended) > 0 {
			t.Fatalf("a request has ended early: %s", <-ended)
		}
		if err := here.ask(http.MethodDelete, protocol.PathUserKeys+"/"+hash[:12], nil); err != nil {
			t.Fatal(err)
		}
		if time.Sleep(time.Second); len(ended) != 2 {
			t.Errorf("%d of 2 requests have ended after a second", len(ended))
		}
		w.wantSaid(ask(http.MethodGet, "/containers/json", nil), "expired or revoked", "ddocker login ssh://")
	})
}
