package names

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

func member(node, names string, addresses ...string) Member {
	m := Member{Node: node, Names: strings.Fields(names)}
	for _, address := range addresses {
		m.Addresses = append(m.Addresses, netip.MustParseAddr(address))
	}
	return m
}

func sampleView() *view {
	crowd := Network{Name: "crowd"}
	for i := range 100 {
		crowd.Members = append(crowd.Members, member("up", fmt.Sprint("w", i, " worker"), fmt.Sprint("10.3.0.", i+1)))
	}
	return &view{alive: func(node string) bool { return node != "down" }, zones: []*zone{
		newZone(Network{Name: "shop", Local: []string{"db"}, Members: []Member{
			member("up", "Db db sql", "10.1.0.2", "fd00::2"),
			member("up", "web1 web", "10.1.0.3"),
			member("up", "web2 web", "10.1.0.4"),
			member("down", "web3 web", "10.1.0.5"),
			member("up", "proxy example.com cache.my.net", "10.1.0.6"),
			member("up", strings.Repeat("x", 64), "10.1.0.7"),
			member("up", "", "10.1.0.8"),
		}}),
		newZone(Network{Name: "my.net", Members: []Member{member("up", "db", "10.2.0.2"), member("up", "cache", "10.2.0.3")}}),
		newZone(Network{Name: "confined", Local: []string{"web", "w7"}}),
		newZone(crowd),
	}}
}

func question(name string, kind uint16) *dns.Msg { return new(dns.Msg).SetQuestion(name, kind) }

// summary returns the sorted data of a reply, or its error.
func summary(reply *dns.Msg) string {
	if reply.Rcode != dns.RcodeSuccess {
		return dns.RcodeToString[reply.Rcode]
	}
	var data []string
	for _, record := range reply.Answer {
		data = append(data, dns.Field(record, 1))
	}
	slices.Sort(data)
	return strings.Join(data, " ")
}

// respond returns the view's reply and its size, or nil if the query is for the engine.
func respond(t *testing.T, v *view, query *dns.Msg, overTCP bool) (*dns.Msg, int) {
	t.Helper()
	message, err := query.Pack()
	if err != nil {
		t.Fatal(err)
	}
	packed, forward := v.respond(message, overTCP)
	if forward {
		return nil, 0
	}
	reply := new(dns.Msg)
	if err := reply.Unpack(packed); err != nil {
		t.Fatal(err)
	}
	if reply.Id != query.Id || !reply.RecursionAvailable || !slices.Equal(reply.Question, query.Question) {
		t.Errorf("%v is no reply to %v", reply, query)
	}
	return reply, len(packed)
}

func TestAnswers(t *testing.T) {
	v := sampleView()
	arpa6, _ := dns.ReverseAddr("fd00::2")
	for query, want := range map[string]string{
		"A db.":                      "10.1.0.2",
		"A DB.Shop.":                 "10.1.0.2",
		"A sql.":                     "10.1.0.2",
		"AAAA db.":                   "fd00::2",
		"A db.my.net.":               "10.2.0.2",
		"A cache.":                   "10.2.0.3",
		"A cache.my.net.":            "10.1.0.6", // the whole name comes first
		"A example.com.shop.":        "10.1.0.6",
		"A web.":                     "10.1.0.3 10.1.0.4",
		"A web3.":                    "10.1.0.5",
		"AAAA web.":                  "",
		"MX web.":                    "",
		"TXT example.com.":           "engine",
		"A web.my.net.":              "engine",
		"A db.search.example.":       "engine",
		`A db\.shop.`:                "engine",
		"A w7.":                      "engine", // an earlier network has it
		"A w7.crowd.":                "10.3.0.8",
		"A shop.":                    "engine",
		"A .":                        "engine",
		"PTR 2.0.1.10.IN-ADDR.arpa.": "Db.shop.",
		"PTR 2.0.2.10.in-addr.arpa.": "db.my.net.",
		"PTR " + arpa6:               "Db.shop.",
		"PTR 7.0.1.10.in-addr.arpa.": "SERVFAIL",
		"PTR 8.0.1.10.in-addr.arpa.": "engine",
		"PTR 9.0.1.10.in-addr.arpa.": "engine",
	} {
		kind, name, _ := strings.Cut(query, " ")
		got := "engine"
		if reply, _ := respond(t, v, question(name, dns.StringToType[kind]), false); reply != nil {
			got = summary(reply)
		}
		if got != want {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
}

func TestManyAddressesAreShuffledAndCutToSize(t *testing.T) {
	v := sampleView()
	orders := map[string]bool{}
	for _, c := range []struct {
		edns      uint16
		overTCP   bool
		size      int
		truncated bool
	}{{0, false, 512, true}, {100, false, 512, true}, {1232, false, 1232, true}, {4096, false, 4096, false}, {0, true, 65535, false}} {
		query := question("worker.", dns.TypeA)
		if c.edns > 0 {
			query.SetEdns0(c.edns, false)
		}
		reply, size := respond(t, v, query, c.overTCP)
		if reply.Truncated != c.truncated || size > c.size || c.truncated && size < c.size-16 || !c.truncated && len(reply.Answer) != 100 {
			t.Fatalf("%+v: %d records in %d bytes, truncated: %v", c, len(reply.Answer), size, reply.Truncated)
		}
		orders[fmt.Sprint(reply.Answer[:20])] = true
	}
	if len(orders) == 1 {
		t.Error("the order is always the same")
	}
}

func checkMessage(t *testing.T, v *view, message []byte) {
	reply, forward := v.respond(message, false)
	isQuery := len(message) >= headerSize && message[2] < 0x80
	if (reply != nil) != (isQuery && !forward) || forward && !isQuery {
		t.Fatalf("%x: reply %x, forward %v", message, reply, forward)
	}
	if forward {
		reply = fail(message, dns.RcodeRefused)
	}
	var parsed dns.Msg
	if isQuery && (parsed.Unpack(reply) != nil || !parsed.Response || [2]byte(reply) != [2]byte(message)) {
		t.Fatalf("%x: bad reply %x", message, reply)
	}
}

func sampleMessages() (all [][]byte) {
	for _, query := range []*dns.Msg{question("db.shop.", dns.TypeA), question("worker.", dns.TypeA).SetEdns0(1232, true), question("2.0.1.10.in-addr.arpa.", dns.TypePTR)} {
		query.Id = 1
		message, _ := query.Pack()
		all = append(all, message)
	}
	return all
}

func TestDamagedMessages(t *testing.T) {
	v, samples, random := sampleView(), sampleMessages(), rand.New(rand.NewPCG(1, 2))
	for i := range 6000 {
		message := slices.Clone(samples[i%len(samples)])
		for range random.IntN(4) {
			message[random.IntN(len(message))] = byte(random.Uint32())
		}
		checkMessage(t, v, message[:min(len(message), random.IntN(4*len(message)))])
	}
}

func FuzzMessage(f *testing.F) {
	for _, message := range sampleMessages() {
		f.Add(message)
	}
	v := sampleView()
	f.Fuzz(func(t *testing.T, message []byte) { checkMessage(t, v, message) })
}
