package access

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"ddocker/protocol"
)

// Service is a program that listens in a container.
type Service struct {
	Port    int
	Program string
	Address string // on this machine; empty until it is forwarded
}

// Services tells what listens in containers and forwards the ports that the user picks. It is safe for
// concurrent use.
type Services struct {
	cluster Cluster
	life    context.Context
	news    io.Writer

	mu    sync.Mutex     // guards local
	local map[picked]int // the forwarded ports of this machine
}

type picked struct {
	container string
	port      int
}

// NewServices returns Services whose ports stay forwarded until ctx ends. Failed connections are reported to news.
func NewServices(ctx context.Context, c Cluster, news io.Writer) *Services {
	return &Services{cluster: c, life: ctx, news: news, local: map[picked]int{}}
}

// Watch reports what listens in a container, and each change, until the container or ctx ends or report
// returns false.
func (s *Services) Watch(ctx context.Context, container string, report func([]Service) bool) error {
	stream, err := s.cluster.way(ctx, container, protocol.PathPorts, nil)
	if err != nil {
		return err
	}
	defer stream.Close()
	defer context.AfterFunc(ctx, func() { stream.Close() })()
	for lists := json.NewDecoder(stream); ; {
		var ports []protocol.ListeningPort
		if lists.Decode(&ports) != nil || !report(s.describe(container, ports)) {
			return nil
		}
	}
}

func (s *Services) describe(container string, ports []protocol.ListeningPort) []Service {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := []Service{}
	for _, p := range ports {
		one := Service{Port: p.Port, Program: p.Program}
		if local := s.local[picked{container, p.Port}]; local != 0 {
			one.Address = formatAddress(p, local)
		}
		if !isForJupyter(p) && len(list) < maxFound {
			list = append(list, one)
		}
	}
	return list
}

// Forward forwards a port, unless that is done, and returns what listens in the container now. The local
// port is any free one: the container's own number may be wanted by "ddocker forward".
func (s *Services) Forward(ctx context.Context, container string, port int) (list []Service, err error) {
	if err := s.listen(picked{container, port}); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err = s.Watch(ctx, container, func(now []Service) bool { list = now; return false })
	return list, err
}

func (s *Services) listen(p picked) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.local[p] != 0 {
		return nil
	}
	f := &forwarder{Cluster: s.cluster, name: p.container, news: s.news, said: map[string]time.Time{}}
	if err := f.listen(s.life, Mapping{Port: p.port, Fixed: true}); err != nil {
		return err
	}
	s.local[p] = f.open[0].Local
	return nil
}

// OwnListener accepts only connections of this process's user and of root.
type OwnListener struct {
	net.Listener // on a loopback address
	News         io.Writer
	told         bool
}

// Accept closes the connections of other users, and says so once.
func (l *OwnListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		uid, is := stranger(c)
		if !is {
			return c, nil
		}
		if c.Close(); !l.told {
			l.told = true
			fmt.Fprintf(l.News, "A connection of this machine's user %d was refused: %s is only for you.\n", uid, l.Addr())
		}
	}
}
