package containers

import (
	"cmp"
	"net/url"
	"os"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// gateway says which machine a client means by host-gateway in --add-host. An engine always takes its own.
type gateway int

const (
	gatewayUnused gateway = iota
	gatewayAsked          // this host, where the command was typed
	gatewayRemote         // the client's own machine, such as a laptop
)

func findGateway(c *fleet.Call, extraHosts []string) gateway {
	names := func(entry string) bool {
		return strings.HasSuffix(entry, ":host-gateway") || strings.HasSuffix(entry, "=host-gateway")
	}
	switch {
	case !slices.ContainsFunc(extraHosts, names):
		return gatewayUnused
	case isTypedHere(c):
		return gatewayAsked
	}
	return gatewayRemote
}

// isTypedHere reports whether the client runs on this machine. One that comes through ssh also uses the socket, so the
// name of its machine counts if it sends that.
func isTypedHere(c *fleet.Call) bool {
	sent, _ := url.ParseQuery(c.Header.Get(protocol.HeaderVariables))
	if !sent.Has("HOSTNAME") {
		return c.Caller.Proof != fleet.ByCertificate
	}
	own, _ := os.Hostname()
	own, _, _ = strings.Cut(own, ".")
	clients, _, _ := strings.Cut(sent.Get("HOSTNAME"), ".")
	return strings.EqualFold(own, clients)
}

// warnOfGateway returns a warning for a container whose host-gateway is, or may be, another machine than its client means.
func (a *Containers) warnOfGateway(o *Order, p *ledger.Placement) []string {
	if o.gateway == gatewayUnused {
		return nil
	}
	meant := "the machine where you typed the command"
	if o.gateway == gatewayAsked {
		meant = a.Cfg.Name + a.adviseThisHost()
	}
	host := cmp.Or(p.Request.Host, a.Hosts.Name(p.Node))
	switch open := p.Request.Host == ""; {
	case open && p.Job != nil && p.Job.Index > 0: // clients show the warnings of only the first member
		return []string{"in each member of job " + p.Job.Name + ", host-gateway is the host that runs the member, which may not be " + meant}
	case open && p.Waits():
		return []string{"in " + p.Name + ", host-gateway will be whichever host has free resources first, which may not be " + meant}
	case o.gateway == gatewayRemote || host != a.Cfg.Name:
		return []string{"in " + p.Name + ", host-gateway is its host " + host + ", not " + meant}
	}
	return nil
}
