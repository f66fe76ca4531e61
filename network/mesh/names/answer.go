package names

import (
	"cmp"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

const (
	// ttl is how long an answer may be cached, in seconds.
	ttl = 5
	// headerSize is the length of the shortest message, in bytes.
	headerSize = 12
)

// zone is a network, prepared for look-ups. It does not change.
type zone struct {
	name    string
	records map[string][]record // by name in lower case; nil for a name that is left to the engine
	reverse map[string]string   // from the name in a PTR query to its answer
}

type record struct {
	node    string
	address netip.Addr
}

func newZone(n Network) *zone {
	z := &zone{name: n.Name, records: map[string][]record{}, reverse: map[string]string{}}
	for _, name := range n.Local {
		z.records[name] = nil
	}
	for _, m := range n.Members {
		var names []string
		for _, name := range m.Names {
			if name != "" {
				names = append(names, strings.ToLower(name))
			}
		}
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			for _, address := range m.Addresses {
				z.records[name] = append(z.records[name], record{m.Node, address.Unmap()})
			}
		}
		for _, address := range m.Addresses {
			if arpa, err := dns.ReverseAddr(address.String()); err == nil && len(names) > 0 {
				z.reverse[arpa] = dns.Fqdn(m.Names[0] + "." + n.Name)
			}
		}
	}
	return z
}

// view is what one client sees. It does not change.
type view struct {
	zones []*zone
	links map[string]string
	alive func(node string) bool
}

// respond returns the reply to a message, or says to forward it. What is no query gets neither.
func (v *view) respond(message []byte, overTCP bool) (reply []byte, forward bool) {
	const responseBit = 0x80
	if len(message) < headerSize || message[2]&responseBit != 0 {
		return nil, false
	}
	var query dns.Msg
	if query.Unpack(message) != nil {
		return nil, true
	}
	answer := v.answer(&query, overTCP)
	if answer == nil {
		return nil, true
	}
	reply, err := answer.Pack()
	if err != nil { // a container's name may be no name in DNS
		return fail(message, dns.RcodeServerFailure), false
	}
	return reply, false
}

// fail returns an error reply to a message, which must have a header.
func fail(message []byte, code int) []byte {
	var query dns.Msg
	query.Unpack(message) // what it can read is enough
	reply, err := newReply(&query, code).Pack()
	if err != nil {
		return fail(message[:headerSize], code)
	}
	return reply
}

// answer returns the reply to a query, or nil if the query is for the engine. Like the engine, it
// knows the types A, AAAA, MX and PTR: an alias may be a public name, whose other records are outside.
func (v *view) answer(query *dns.Msg, overTCP bool) *dns.Msg {
	if query.Opcode != dns.OpcodeQuery || len(query.Question) != 1 {
		return nil
	}
	q := query.Question[0]
	name := strings.ToLower(q.Name)
	header := dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET, Ttl: ttl}
	reply := newReply(query, dns.RcodeSuccess)
	switch q.Qtype {
	case dns.TypeA, dns.TypeAAAA, dns.TypeMX:
		name = strings.TrimSuffix(name, ".")
		records := v.find(cmp.Or(v.links[name], name))
		if records == nil {
			return nil
		}
		for _, address := range v.choose(records, q.Qtype) {
			if address.Is4() {
				reply.Answer = append(reply.Answer, &dns.A{Hdr: header, A: address.AsSlice()})
			} else {
				reply.Answer = append(reply.Answer, &dns.AAAA{Hdr: header, AAAA: address.AsSlice()})
			}
		}
	case dns.TypePTR:
		i := slices.IndexFunc(v.zones, func(z *zone) bool { return z.reverse[name] != "" })
		if i < 0 {
			return nil
		}
		reply.Answer = []dns.RR{&dns.PTR{Hdr: header, Ptr: v.zones[i].reverse[name]}}
	default:
		return nil
	}
	reply.Truncate(replySize(query, overTCP))
	return reply
}

// find returns the records of NAME or NAME.NETWORK. Both parts may have dots; as in the engine, the
// longest NAME wins.
func (v *view) find(name string) []record {
	for end := len(name); end > 0; end = strings.LastIndexByte(name[:end], '.') {
		for _, z := range v.zones {
			if end == len(name) || strings.EqualFold(name[end+1:], z.name) {
				if records, known := z.records[name[:end]]; known {
					return records
				}
			}
		}
	}
	return nil
}

// choose returns the addresses of a type in random order. Those on dead hosts count only if there
// are no others.
func (v *view) choose(records []record, kind uint16) []netip.Addr {
	var live, dead []netip.Addr
	for _, r := range records {
		switch wanted := kind == dns.TypeA && r.address.Is4() || kind == dns.TypeAAAA && r.address.Is6(); {
		case wanted && v.alive(r.node):
			live = append(live, r.address)
		case wanted:
			dead = append(dead, r.address)
		}
	}
	if live == nil {
		live = dead
	}
	rand.Shuffle(len(live), func(i, j int) { live[i], live[j] = live[j], live[i] })
	return live
}

func newReply(query *dns.Msg, code int) *dns.Msg {
	reply := new(dns.Msg).SetRcode(query, code)
	reply.RecursionAvailable = true
	return reply
}

// replySize returns how many bytes the sender of a query accepts.
func replySize(query *dns.Msg, overTCP bool) int {
	const maxDatagram = 65507
	if overTCP {
		return dns.MaxMsgSize
	}
	if edns := query.IsEdns0(); edns != nil {
		return min(max(int(edns.UDPSize()), dns.MinMsgSize), maxDatagram)
	}
	return dns.MinMsgSize
}
