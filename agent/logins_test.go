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
	"io/fs"
	"net"
	"net/http"
	"os/user"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"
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

// laptops is a cluster whose hosts all have the local account lea, and the accounts mira and kim of a directory service.
type laptops struct {
	*world
	t        *testing.T
	uid      atomic.Uint32
	accounts sync.Map // UIDs by name
}

// Open gives each host its /etc.
func (l *laptops) Open(name string) (fs.File, error) {
	passwd := "root:x:0:0::/:\n"
	if uid, has := l.accounts.Load("lea"); has {
		passwd += fmt.Sprintf("lea:x:%s:1::/:\n", uid)
	}
	return fstest.MapFS{"passwd": {Data: []byte(passwd)}, "group": {Data: []byte("root:x:0:\n")}}.Open(name)
}

func (l *laptops) find(key string) (*user.User, error) {
	for name, uid := range l.accounts.Range {
		if key == name || key == uid {
			return &user.User{Username: name.(string), Uid: uid.(string)}, nil
		}
	}
	return nil, user.UnknownUserError(key)
}

func withLaptops(t *testing.T, test func(*testing.T, *laptops)) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		l := &laptops{world: w, t: t}
		for name, uid := range map[string]string{"lea": "1", "mira": "2", "kim": "3"} {
			l.accounts.Store(name, uid)
		}
		for _, h := range w.hosts {
			h.stop()
			h.start(func(c *link.Config) {
				c.PeerUser = func(net.Conn) (uint32, error) { return l.uid.Load(), nil }
				c.Directory = &accounts.Directory{ByID: l.find, ByName: l.find, Etc: l}
			})
			w.whole()
		}
		test(t, l)
	})
}

// logIn returns the key of a new login through the last host.
func (l *laptops) logIn(uid uint32) (hash string) {
	hash = fmt.Sprintf("%x", sha256.Sum256([]byte(rand.Text())))
	l.uid.Store(uid)
	defer l.uid.Store(0)
	l.web.CloseIdleConnections() // the user is that of the connection
	defer l.web.CloseIdleConnections()
	if err := l.hosts[2].post(protocol.PathLogin+"?hash="+hash, new(protocol.Login)); err != nil {
		l.t.Fatal(err)
	}
	return hash
}

// after waits, and checks what the first host then says to the key.
func (l *laptops) after(pause time.Duration, hash, want string) {
	l.t.Helper()
	time.Sleep(pause)
	if _, err := l.hosts[0].inside().userCaller(hash, ""); !strings.Contains(fmt.Sprint(err), want) {
		l.t.Errorf("after %v: %v, want %s", pause, err, want)
	}
}

func TestALoginEndsWithItsAccountButOutlastsItsDirectory(t *testing.T) {
	withLaptops(t, func(t *testing.T, l *laptops) {
		lea, mira, kim := l.logIn(1), l.logIn(2), l.logIn(3)
		l.accounts.Clear()
		l.after(time.Minute, lea, "your login has ended, because the account lea on host "+l.hosts[2].name+" was deleted")
		l.after(hearsayTime, mira, "<nil>")

		l.accounts.Store("kim", "3")
		l.after(hearsayTime-time.Minute, mira, "<nil>")
		l.after(2*time.Minute, mira, "the account mira")
		l.after(0, kim, "<nil>")

		l.accounts.Store("kim", "4")
		l.after(time.Minute, kim, "has another user ID now")
	})
}

func TestOtherHostsWatchTheLoginsOfOneThatIsDownOrGone(t *testing.T) {
	withLaptops(t, func(t *testing.T, l *laptops) {
		lea, mira, kim := l.logIn(1), l.logIn(2), l.logIn(3)
		l.after(2*loginsPause, lea, "<nil>")
		gone := l.hosts[2]
		gone.stop()
		l.after(time.Minute, lea, "<nil>")
		l.accounts.Delete("lea")
		l.after(time.Minute, lea, "was deleted")

		l.accounts.Delete("kim")
		if err := l.hosts[0].ask(http.MethodDelete, protocol.FillPath(protocol.PathNode, gone.name)+"?force=1", nil); err != nil {
			t.Fatal(err)
		}
		l.after(orphanTime+time.Minute, kim, "your login has ended")
		l.after(0, mira, "<nil>")
		l.accounts.Store("mira", "5")
		l.after(time.Minute, mira, "has another user ID now")
	})
}

func TestALoginOutlastsAnAccountThatOnlyAnotherHostHasClosed(t *testing.T) {
	withLaptops(t, func(t *testing.T, l *laptops) {
		own := new(laptops)
		own.accounts.Store("lea", "1")
		l.hosts[1].stop()
		l.hosts[1].start(func(c *link.Config) { c.Directory = &accounts.Directory{ByID: own.find, ByName: own.find, Etc: own} })
		l.whole()

		lea := l.logIn(1)
		l.after(2*loginsPause, lea, "<nil>")
		own.accounts.Clear()
		l.after(time.Minute, lea, "<nil>")
		l.hosts[2].stop()
		l.after(2*time.Minute, lea, "<nil>")
	})
}
