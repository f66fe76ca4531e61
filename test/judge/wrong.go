package judge

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// line is one line of a saved ledger. Its fields show what it describes.
type line struct {
	Register *struct{ Node, Name string } // set for a node
	ID       string                       // of a placement, an image or a request
	Node     string
	Name     string
	Layers   json.RawMessage // set for an image
	// Container is the ID of the placement's container. It is empty while the container is being
	// created.
	Container string
	Replaces  string
	// Last is the grant that a resting placement had.
	Grant, Last *grant
}

type grant struct {
	Cores string
	Ports []struct {
		Host  int
		Proto string
	}
	GPUs  []string
	Share struct{ Bytes, Total int64 }
}

// listPorts returns the ports of a grant, which may be nil.
func (g *grant) listPorts() (ports []string) {
	if g != nil {
		for _, port := range g.Ports {
			ports = append(ports, fmt.Sprintf("%d/%s", port.Host, port.Proto))
		}
	}
	return ports
}

// Ledger is the content of a ledger.
type Ledger struct {
	nodes      map[string]string // names, by ID
	Placements []Placement
	Images     []string // names
}

// Placement is an entry of the ledger: a container and the resources that it holds on a host.
type Placement struct {
	ID, Host, Name, Container string
	Cores                     []int
	Ports                     []string // such as "25000/tcp"
	GPUs                      []string
	share, memory             int64    // of its GPU, if it has only a part
	replaces                  string   // ID of the placement that this one will replace
	lastPorts                 []string // those that it had before it gave its place back
}

// Ledger returns the ledger as host i has it, counted from 1.
func (j *Judge) Ledger(ctx context.Context, i int) (Ledger, error) {
	var text []byte
	b := Ledger{nodes: map[string]string{}}
	if err := j.Agent(i).get(ctx, "/ddocker/raft/snapshot?usage=0", &text); err != nil {
		return b, err
	}
	lines := bufio.NewScanner(bytes.NewReader(text))
	lines.Buffer(nil, len(text)+1)
	for lines.Scan() {
		var l line
		if err := json.Unmarshal(lines.Bytes(), &l); err != nil {
			return b, fmt.Errorf("read the ledger of h%d: %w", i, err)
		}
		switch {
		case l.Register != nil:
			b.nodes[l.Register.Node] = l.Register.Name
		case l.Layers != nil:
			b.Images = append(b.Images, l.Name)
		case l.Grant != nil && l.Node != "":
			p := Placement{ID: l.ID, Host: b.nodes[l.Node], Name: l.Name, Container: l.Container, Cores: cores(l.Grant.Cores), GPUs: l.Grant.GPUs, replaces: l.Replaces}
			p.share, p.memory = l.Grant.Share.Bytes, l.Grant.Share.Total
			p.Ports, p.lastPorts = l.Grant.listPorts(), l.Last.listPorts()
			b.Placements = append(b.Placements, p)
		}
	}
	return b, lines.Err()
}

// cores parses a list of cores such as "0,2-3".
func cores(list string) (all []int) {
	for _, part := range strings.FieldsFunc(list, func(r rune) bool { return r == ',' }) {
		from, to, _ := strings.Cut(part, "-")
		low, _ := strconv.Atoi(from)
		high, err := strconv.Atoi(to)
		if err != nil {
			high = low
		}
		for core := low; core <= high; core++ {
			all = append(all, core)
		}
	}
	return all
}

// Violations reports everything that is wrong with the distribution of resources. It also reports
// nodes that disagree.
func (j *Judge) Violations(ctx context.Context) ([]string, error) {
	books, err := j.Ledger(ctx, 1)
	if err != nil {
		return nil, err
	}
	have, err := j.Containers(ctx)
	if err != nil {
		return nil, err
	}
	wrong := slices.Concat(books.duplicates(), duplicatesIn(have), mismatches(books.Placements, have))
	if err := j.Agree(ctx); err != nil {
		wrong = append(wrong, err.Error())
	}
	return wrong, nil
}

// duplicates reports what the ledger has given twice.
func (b Ledger) duplicates() []string {
	var h holds
	shared := map[string]int64{} // bytes, by GPU
	for _, p := range b.Placements {
		h.hold("the name "+p.Name, p.ID)
		if p.replaces != "" {
			continue // it holds the resources of another one, which is not running
		}
		for _, port := range p.Ports {
			h.hold(fmt.Sprintf("in the ledger port %s of %s", port, p.Host), p.Name)
		}
		for _, core := range p.Cores {
			h.hold(fmt.Sprintf("in the ledger core %d of %s", core, p.Host), p.Name)
		}
		for _, gpu := range p.GPUs {
			joins := p.share > 0 && shared[gpu] > 0 && shared[gpu]+p.share <= p.memory
			if shared[gpu] += p.share; !joins {
				h.hold("in the ledger GPU "+gpu, p.Name)
			}
		}
	}
	return h.wrong
}

// duplicatesIn reports what the engines have given twice, independently of the ledger.
func duplicatesIn(have map[string]Container) []string {
	var h holds
	for _, id := range slices.Sorted(maps.Keys(have)) {
		c := have[id]
		if c.Placement == "" {
			continue
		}
		h.hold("the container name "+c.Name, id)
		h.hold("placement "+c.Placement, c.Name)
		if !c.Running {
			continue // an engine reserves nothing for a stopped container
		}
		for _, port := range c.Ports {
			h.hold(fmt.Sprintf("port %s of %s", port, c.Host), c.Name)
		}
	}
	return h.wrong
}

// mismatches reports placements without a container, and containers of the cluster without a
// placement.
func mismatches(placed []Placement, have map[string]Container) (wrong []string) {
	by := map[string]Placement{}
	for _, p := range placed {
		by[p.Container] = p
		switch c := have[p.Container]; {
		case p.Container == "":
			wrong = append(wrong, fmt.Sprintf("%s is reserved on %s and was never made", p.Name, p.Host))
		case c.ID == "":
			wrong = append(wrong, fmt.Sprintf("%s is held on %s for a container that is gone", p.Name, p.Host))
		case c.Host != p.Host || c.Placement != p.ID || c.Name != p.Name:
			wrong = append(wrong, fmt.Sprintf("the ledger has %+v, the engine %+v", p, c))
		case len(p.Cores) > 0 && !slices.Equal(cores(c.Cores), p.Cores):
			wrong = append(wrong, fmt.Sprintf("%s was given cores %v and has %s", p.Name, p.Cores, c.Cores))
		case !subset(c.Ports, p.Ports) && (c.Running || !subset(c.Ports, p.lastPorts)):
			wrong = append(wrong, fmt.Sprintf("%s was given ports %v and has %v", p.Name, p.Ports, c.Ports))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(have)) {
		if c := have[id]; c.Placement != "" && by[id].ID == "" {
			wrong = append(wrong, fmt.Sprintf("the engine of %s has %s of placement %s, which the ledger does not know", c.Host, c.Name, c.Placement))
		}
	}
	return wrong
}

func subset(of, all []string) bool {
	return !slices.ContainsFunc(of, func(s string) bool { return !slices.Contains(all, s) })
}

// Missing reports containers that were acknowledged to a client and do not exist any more. told
// has their IDs by name.
func Missing(told map[string]string, have map[string]Container) (wrong []string) {
	for _, name := range slices.Sorted(maps.Keys(told)) {
		if c := have[told[name]]; c.Name != name {
			wrong = append(wrong, fmt.Sprintf("%s was acknowledged as %.12s, and is %q", name, told[name], c.Name))
		}
	}
	return wrong
}
