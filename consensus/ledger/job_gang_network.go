package ledger

import (
	"encoding/json"
	"math/bits"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A gang's own network exists only during a round. So gangs that wait or have ended hold no subnet and no bridge.

const jobNetworkPrefix = "ddocker.job."

// JobNetwork returns the name of a gang's own network.
func JobNetwork(job string) string { return jobNetworkPrefix + job }

// IsJobNetwork reports whether the name is reserved for the network of a gang.
func IsJobNetwork(name string) bool { return strings.HasPrefix(name, jobNetworkPrefix) }

// isOfJob reports whether the ledger itself makes and removes the object of this kind and name.
func (l *Ledger) isOfJob(kind Kind, name string) bool {
	// In old logs, these names were not reserved for gangs.
	return kind == Network && !l.replaysBelow(13) && IsJobNetwork(name)
}

func refuseJobNetwork(name string) Result {
	return refuse(Invalid, `network %s: a name that begins with %s is only for the members of a job, and that network comes and goes with them: see "ddocker jobs"`, name, jobNetworkPrefix)
}

// notOfHostName matches what MPI and other programs do not take in a host name.
var notOfHostName = regexp.MustCompile(`[^a-z0-9-]`)

// MemberHostName returns the host name of a gang's member.
func MemberHostName(job string, rank int) string {
	const most = 58 // a name of DNS has 63 bytes
	return notOfHostName.ReplaceAllString(strings.ToLower(job[:min(len(job), most)]), "-") + "-" + strconv.Itoa(rank)
}

// defineJobNetwork adds the network for members on these nodes, or returns why it cannot.
func (l *Ledger) defineJobNetwork(first *Placement, nodes []string) (why string) {
	name := JobNetwork(first.Job.Name)
	hostBits := max(MinHostBits, bits.Len(uint(len(nodes)-1))+blockBits+1) // blocks take about half of it
	span, _ := l.defineSpan(&Define{Kind: Network, Home: nodes[0], Subnets: []Subnet{AnySubnet(32 - hostBits)}})
	if span == nil || span.maxBlocks() < 2*len(nodes)-len(nodes)/2 {
		return `no subnet of network_pool is free for the job's network: see "ddocker doctor"`
	}
	span.Blocks = nodes
	spec, _ := json.Marshal(map[string]any{"Name": name, "Driver": "bridge", "CheckDuplicate": true}) // these types always encode
	l.objects[objectKey{Network, name}] = &Object{Kind: Network, Name: name, Owner: first.Owner, Home: nodes[0], Spec: spec, Span: span, Created: l.at.UTC(), Index: l.index}
	return ""
}

// joinJobNetwork gives the copy of a member its endpoint.
func (l *Ledger) joinJobNetwork(p *Placement, _ *Gang) {
	name := JobNetwork(p.Job.Name)
	granted, _ := l.grantEndpoint(Endpoint{Network: name, Aliases: []string{MemberHostName(p.Job.FirstName(), p.Rank())}}, p.Node, nil) // the subnet is large enough
	l.uses.add(p, -1)
	p.Networks, p.Endpoints = append(slices.Clip(p.Networks), name), slices.Concat(p.Endpoints, granted)
	l.uses.add(p, 1)
}

// leaveJobNetwork takes it away.
func (l *Ledger) leaveJobNetwork(p *Placement, _ *Gang) {
	name := JobNetwork(p.Job.Name)
	l.uses.add(p, -1)
	p.Networks = except(p.Networks, func(network *string) bool { return *network == name })
	p.Endpoints = except(p.Endpoints, func(e *Endpoint) bool { return e.Network == name })
	l.uses.add(p, 1)
}

func (l *Ledger) dropJobNetwork(job string) {
	if o := l.Object(Network, JobNetwork(job)); o != nil {
		l.addLeftovers(o, nil)
		delete(l.objects, o.key())
	}
}
