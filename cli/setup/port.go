package setup

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"ddocker/protocol"
)

// ListenTime is how long a new host waits for the knocks of another.
const ListenTime = 10 * time.Second

// tryPort checks that a host is reached at the port of its future agent. Behind a closed port it
// could join, and then be of no use.
func (r *run) tryPort(ctx context.Context, t *target, address string, from ...*target) error {
	r.say(t, "trying port %s", t.agentPort)
	word := rand.Text()
	listening, stop := context.WithCancel(ctx)
	var knocking sync.WaitGroup
	var fault error
	knocking.Go(func() {
		for sleep(listening, 300*time.Millisecond) {
			fault = onAll(ctx, from, "knock", address, t.agentPort, word)
		}
	})
	closed, err := t.do(ctx, "listen", t.agentPort, word)
	stop()
	knocking.Wait()
	switch {
	case err != nil || closed == "":
		return err
	case fault != nil:
		return fault
	}
	return fmt.Errorf("%s is not reached from %s over %s; open the port on %s: %s",
		net.JoinHostPort(address, t.agentPort), names(from), closed, t, t.openCommand())
}

// adviseOnNetworks names the rules that the hosts' firewalls lack for published ports, and what keeps networks
// from spreading. The agents know that, because it depends on the cluster's settings and containers.
func (r *run) adviseOnNetworks(ctx context.Context) {
	if r.sponsor == nil || r.DryRun {
		return
	}
	said, err := r.sponsor.do(ctx, "doctor")
	if err != nil {
		r.say(r.sponsor, `could not check the hosts' firewalls and networks: run "ddocker doctor"`)
	}
	var advice []string // each is said once
	for line := range strings.Lines(said) {
		var c protocol.Complaint
		text, ok := strings.CutPrefix(line, "finding=")
		if !ok || json.Unmarshal([]byte(text), &c) != nil || c.Check != "relay-ports" && !strings.HasPrefix(c.Check, "network-") {
			continue
		}
		if how := "; run there: sudo "; c.Command != "" {
			if c.Check == "relay-ports" {
				how = "; open them there: sudo "
			}
			c.Problem += how + strings.ReplaceAll(c.Command, " && ", " && sudo ")
		}
		fmt.Fprintln(r.Progress, plain(c.Host+": "+c.Problem))
		if c.Advice != "" && !slices.Contains(advice, c.Advice) {
			advice = append(advice, c.Advice)
		}
	}
	for _, one := range advice {
		fmt.Fprintln(r.Progress, "Note: "+plain(one)+".")
	}
}

// Listen waits until a word has come to an address over both TCP and UDP, and returns the protocols
// over which it has not by the deadline. It answers nothing.
func Listen(address, word string, deadline time.Time) (closed string, err error) {
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		return "", err
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", address)
	if err != nil {
		return "", err
	}
	defer udp.Close()
	defer time.AfterFunc(time.Until(deadline), func() { tcp.Close(); udp.Close() }).Stop()
	packet := make(chan bool, 1)
	go func() { packet <- comesByPacket(udp, word) }()
	var missing []string
	if !comesByStream(tcp, word) {
		missing = append(missing, "TCP")
	}
	if !<-packet {
		missing = append(missing, "UDP")
	}
	return strings.Join(missing, " and "), nil
}

func comesByPacket(udp net.PacketConn, word string) bool {
	for got := make([]byte, len(word)); ; {
		if n, _, err := udp.ReadFrom(got); err != nil || string(got[:n]) == word {
			return err == nil
		}
	}
}

func comesByStream(tcp net.Listener, word string) bool {
	for {
		c, err := tcp.Accept()
		if err != nil {
			return false
		}
		c.SetDeadline(time.Now().Add(time.Second))
		got, _ := io.ReadAll(io.LimitReader(c, int64(len(word)))) // a part is not the word
		c.Close()
		if string(got) == word {
			return true
		}
	}
}
