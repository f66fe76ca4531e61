package checkup

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/agent/link"
	"ddocker/doctor"
)

const (
	// maxNeighbours bounds the hosts to which one look tries the network.
	maxNeighbours = 32
	// echoTime limits a connection and its echo, connectTime a connection alone. Both allow for a lost
	// packet, as the number of pings does.
	echoTime    = 3 * time.Second
	connectTime = 1500 * time.Millisecond
	pings       = 5
	// pingEvery is the time between the pings that accompany a second echo.
	pingEvery = 250 * time.Millisecond
	// padding fills more than one of the largest packets, in bytes.
	padding = 16 << 10
)

// neighbours returns the live hosts that follow this one by name. If there are too many, each round
// takes the next ones.
func neighbours(c *doctor.Cluster, round int) []*doctor.Host {
	at := slices.Index(c.Hosts, c.Self)
	others := slices.DeleteFunc(slices.Concat(c.Hosts[at+1:], c.Hosts[:at]), func(h *doctor.Host) bool { return !h.Alive })
	if len(others) <= maxNeighbours {
		return others
	}
	first := round * maxNeighbours % len(others)
	return slices.Concat(others[first:], others[:first])[:maxNeighbours]
}

// Echo is the answer to a host that tries the network.
type Echo struct {
	Padding string
	Now     time.Time
	Traits  doctor.Traits // from the last look
}

// Echo answers a host that tries the network. It does not block.
func (c *Checkup) Echo(_ context.Context, padding string) (Echo, error) {
	return Echo{padding, time.Now(), c.last.Load().report.Traits}, nil
}

// try tries the network to a host. If that answers, try also returns a report with its traits.
func (c *Checkup) try(ctx context.Context, h *doctor.Host) (p doctor.Path, r *doctor.Report) {
	p.To = h.ID
	var udp sync.WaitGroup
	udp.Go(func() {
		for i := 0; i < pings && !p.UDP && ctx.Err() == nil; i++ {
			p.UDP = c.links.Gossip.Ping(h.ID, h.Address)
		}
	})
	fresh := c.links.NewTransport() // a firewall lets old connections pass
	defer fresh.CloseIdleConnections()
	r = tryTCP(ctx, &p, link.NodeTransport{Transport: fresh, ID: h.ID}, func() bool {
		ctx, cancel := context.WithTimeout(ctx, connectTime)
		defer cancel()
		conn, err := c.links.Cfg.Net.Dial(ctx, h.Address.String())
		if err == nil {
			conn.Close()
		}
		return err == nil
	}, func() bool { return c.links.Gossip.Ping(h.ID, h.Address) })
	udp.Wait()
	return p, r
}

// tryTCP fills in what p says of TCP and clocks. Connects tries a bare connection, and ping a small packet.
func tryTCP(ctx context.Context, p *doctor.Path, to http.RoundTripper, connects, ping func() bool) *doctor.Report {
	traits, ahead, err := echo(ctx, to)
	p.TCP = err == nil || connects()
	if p.TCP && timedOut(err) { // the host may have been busy
		answered := pingMeanwhile(ctx, ping, func() { traits, ahead, err = echo(ctx, to) })
		// If either host has stalled, pings are missing, too. One or two may be lost, or come too late to count.
		p.Stalls = timedOut(err) && answered >= int(echoTime/pingEvery)-2
	}
	if err != nil {
		return nil
	}
	p.Timed, p.Ahead = true, ahead
	return &doctor.Report{Traits: traits}
}

// pingMeanwhile runs do, and returns how many pings were answered in that time.
func pingMeanwhile(ctx context.Context, ping func() bool, do func()) int {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var answered atomic.Int64
	go func() {
		tick := time.NewTicker(pingEvery)
		defer tick.Stop()
		for ctx.Err() == nil {
			if ping() {
				answered.Add(1)
			}
			select {
			case <-tick.C:
			case <-ctx.Done():
			}
		}
	}()
	do()
	return int(answered.Load())
}

// echo sends a large message there and back, and returns how far this clock is ahead of the other one.
func echo(ctx context.Context, to http.RoundTripper) (_ doctor.Traits, ahead time.Duration, _ error) {
	ctx, cancel := context.WithTimeout(ctx, echoTime)
	defer cancel()
	var reply Echo
	err := link.Post(ctx, to, "http://node"+PathEcho, strings.Repeat(".", padding), &reply)
	return reply.Traits, time.Since(reply.Now), err
}

func timedOut(err error) bool {
	e, ok := errors.AsType[net.Error](err)
	return ok && e.Timeout()
}
