package ledger

import "ddocker/sched"

// ports counts how many hosts of the cluster hold each port, by protocol and number. With it, the
// next free port is found by walking along an array, which matters with ten thousand placements.
// Protocols of which the cluster grants no ports are not counted.
type ports map[string]*portCounts

type portCounts [1 << 16]int32

func newPorts() ports { return ports{"tcp": nil, "udp": nil, "sctp": nil} }

// add adds n, which may be negative, to the number of hosts that hold the port.
func (p ports) add(port sched.Port, n int32) {
	counts, granted := p[port.Proto]
	if !granted {
		return
	}
	if counts == nil {
		counts = new(portCounts)
		p[port.Proto] = counts
	}
	counts[port.Number] += n
}

// count returns how many hosts hold the port.
func (p ports) count(port sched.Port) int {
	if counts := p[port.Proto]; counts != nil {
		return int(counts[port.Number])
	}
	return 0
}

// next returns the lowest port, starting at from, that no host holds, or a number above 65535 if
// there is none. So a port that the cluster chooses is unique in the whole cluster.
func (p ports) next(proto string, from int) int {
	counts := p[proto]
	for counts != nil && from < len(counts) && counts[from] > 0 {
		from++
	}
	return from
}
