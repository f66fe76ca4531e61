package local

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"time"

	"ddocker/api/wire"
	"ddocker/machine/engine/inside"
	"ddocker/protocol"
)

// PathWay is the request of another node for OpenWay. Its query has "way" and "id" besides the
// client's parameters.
const PathWay = "/ddocker/local/way"

func (l *Local) way(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	far, err := l.OpenWay(r.Context(), query.Get("way"), query.Get("id"), query)
	if err != nil {
		wire.FailWith(w, err)
		return
	}
	wire.ServeRaw(l.life, w, far, l.Buffers)
}

// OpenWay opens a stream into the container with this ID, or for the way "signals" to an exec session.
// docs/dev/api.md describes the ways. Ctx only bounds the opening. Errors call the container "it".
func (l *Local) OpenWay(ctx context.Context, way, id string, query url.Values) (io.ReadWriteCloser, error) {
	conn, err := l.openWay(ctx, way, id, query)
	if err != nil && !wire.IsInvalid(err) {
		err = &wire.StatusError{Status: http.StatusConflict, Message: err.Error()}
	}
	return conn, err
}

func (l *Local) openWay(ctx context.Context, way, id string, query url.Values) (net.Conn, error) {
	switch way {
	case "signals":
		return l.signals(id)
	case "accept":
		if take, ok := l.arrivals.LoadAndDelete(arrival{id, query.Get("connection")}); ok {
			return take.(func() net.Conn)(), nil
		}
		return nil, errors.New("no such connection waits in it")
	}
	user, file := query.Get("user"), query.Get("path")
	port, err := strconv.ParseUint(query.Get("port"), 10, 16)
	if (way == "dial" || way == "listen") && !path.IsAbs(file) && (file != "" || err != nil) {
		return nil, wire.Invalid("name a port up to 65535, or the absolute path of a unix socket")
	}
	if way == "sftp" {
		if err := l.admitEntry(ctx, id); err != nil {
			return nil, err
		}
	}
	done, err := l.admitWay(ctx, id, file != "")
	if err != nil {
		return nil, err
	}
	c, err := l.Cfg.Engine.Enter(ctx, id)
	if err != nil {
		done()
		return nil, err
	}
	leave := func() {
		c.Close()
		done()
	}
	if way == "dial" {
		defer leave()
		if file != "" {
			return c.DialUnix(user, file)
		}
		return c.Dial(ctx, query.Get("host"), uint16(port))
	}
	c.Owner = query.Get("owner")
	serve, err := l.service(c, way, query, uint16(port))
	if err != nil {
		leave()
		return nil, err
	}
	ours, theirs := net.Pipe()
	go func() {
		c.Wait()
		ours.Close()
	}()
	go func() {
		serve(ours)
		leave()
	}()
	return theirs, nil
}

// service prepares a way at whose end is this agent. Serve returns at the latest when its connection
// is closed.
func (l *Local) service(c *inside.Container, way string, query url.Values, port uint16) (serve func(io.ReadWriteCloser), err error) {
	user, file := query.Get("user"), query.Get("path")
	switch way {
	case "sftp":
		serve, err := c.SFTP(user)
		return func(conn io.ReadWriteCloser) {
			p := l.presenceIn(c.ID)
			p.touch()
			serve(transferConn{conn, p})
		}, err
	case "login":
		login, err := c.Login(user)
		if err == nil && query.Has("profile") {
			login.KeepsPath = c.KeepPath()
		}
		return func(conn io.ReadWriteCloser) { json.NewEncoder(conn).Encode(login) }, err
	case "ports":
		return func(conn io.ReadWriteCloser) {
			c.WatchPorts(whileOpen(conn), func(ports []protocol.ListeningPort) { json.NewEncoder(conn).Encode(ports) })
		}, nil
	case "listen":
		var ln net.Listener
		if file != "" {
			ln, err = c.ListenUnix(user, file)
		} else {
			ln, err = c.Listen(user, port)
		}
		return func(conn io.ReadWriteCloser) { l.announce(whileOpen(conn), c.ID, ln, json.NewEncoder(conn)) }, err
	}
	return nil, wire.Invalid("there is no way %q into a container", way)
}

// whileOpen returns a context that ends with a connection on which the client has nothing to say.
func whileOpen(conn io.Reader) context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		io.Copy(io.Discard, conn)
	}()
	return ctx
}

const (
	// maxArrivals is how many connections of one listener wait for the client. The kernel holds the next.
	maxArrivals = 16
	// arrivalTimeout is how long each of them waits.
	arrivalTimeout = 30 * time.Second
)

// arrival names a connection that a listener in a container has accepted.
type arrival struct{ container, connection string }

// announce tells the client the port of a listener, and then each connection to it, until ctx ends.
// The client takes a connection by the way "accept".
func (l *Local) announce(ctx context.Context, container string, ln net.Listener, client *json.Encoder) {
	context.AfterFunc(ctx, func() { ln.Close() })
	tell := func(connection string, addr net.Addr) {
		port := 0
		if tcp, ok := addr.(*net.TCPAddr); ok {
			port = tcp.Port
		}
		client.Encode(protocol.Arrival{Connection: connection, Port: uint32(port)}) // after an error, ctx ends
	}
	tell("", ln.Addr())
	space := make(chan struct{}, maxArrivals)
	for {
		space <- struct{}{}
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		key := arrival{container, rand.Text()}
		waiting, taken := context.WithTimeout(ctx, arrivalTimeout)
		l.arrivals.Store(key, func() net.Conn { taken(); return conn })
		context.AfterFunc(waiting, func() {
			if _, left := l.arrivals.LoadAndDelete(key); left {
				conn.Close()
			}
			<-space
		})
		tell(key.connection, conn.RemoteAddr())
	}
}
