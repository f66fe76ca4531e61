package ledger

import (
	"fmt"
	"slices"
	"strings"

	"pgregory.net/rapid"
)

// lostCommand returns a command of a script about what is lost.
func (s *script) lostCommand(verb string, a args) Command {
	if verb == "inherit" {
		return Command{Inherit: s.inherit(a)}
	}
	l, node := s.ledger, a.word(0)
	named := map[Kind][]string{Network: a.keys["net"], Volume: a.keys["vol"]}
	switch verb {
	case "giveup":
		return Command{ForgetVolume: &ForgetVolume{Name: a.word(0), Owner: a.key("owner"), Present: a.has("present")}}
	case "settle":
		return Command{SettleLostImages: &SettleLostImages{node, l.Index(), a.has("removed")}}
	case "miss":
		m := &Miss{Node: node, Was: l.Node(node).Storage, Now: Storage{Root: a.key("root")}}
		for _, id := range a.words[1:] {
			m.Containers = append(m.Containers, ContainerRef{id, l.Placement(id).Container})
		}
		for _, o := range l.allObjects() {
			if i, _ := o.Instance(node); slices.Contains(named[o.Kind], o.Name) {
				m.Objects = append(m.Objects, ObjectRef{o.Kind, o.Name, i.ID})
			}
		}
		return Command{Miss: m}
	}
	adopt := &Adopt{Node: node}
	if a.has("copies") {
		adopt.Copies = l.StrayCopies()
	}
	for _, word := range a.words[1:] {
		if f := strings.Split(word, ":"); len(f) == 3 {
			adopt.Containers = append(adopt.Containers, Returned{ContainerRef{f[0], f[1]}, f[2], a.has("running"), a.has("fresh")})
		}
	}
	for _, lost := range l.LostObjects() {
		if slices.Contains(named[lost.Object.Kind], lost.Object.Name) {
			adopt.Objects = append(adopt.Objects, lost.Ref())
		}
	}
	return Command{Adopt: adopt}
}

func (s *script) inherit(a args) *Inherit {
	c := &Inherit{Origin: &Origin{Nodes: s.former.EverNodes(), Index: uint64(a.number(a.key("index")))}}
	for _, user := range a.keys["user"] {
		name, role, _ := strings.Cut(user, ":")
		c.Origin.Users = append(c.Origin.Users, User{Name: name, Role: Role(role)})
	}
	if a.has("hosts") {
		for _, n := range s.former.Nodes() {
			c.Expected = append(c.Expected, Expected{n.Name, n.Labels, n.Drained, n.DrainReason, n.DrainedGPUs})
		}
	}
	if a.has("things") {
		c.Things = s.former.AllAsLost()
	}
	return c
}

func lostState(b *strings.Builder, l *Ledger) {
	for _, o := range l.origins {
		fmt.Fprintf(b, "the cluster of %v is restored up to %d\n", o.Nodes, o.Index)
		for _, u := range o.Users {
			fmt.Fprintf(b, "%s came as %s, and is %s\n", u.Name, u.Role, l.RoleOf(u.Name))
		}
	}
	for _, e := range l.expected {
		fmt.Fprintf(b, "%s is expected with labels %v, drained by %q\n", e.Name, e.Labels, e.Drained)
	}
	for _, o := range l.lostObjects {
		fmt.Fprintf(b, "lost %s %s of %q on %s, holds its name: %t\n", o.Object.Kind, o.Object.Name, o.Object.Owner, o.Host, o.HoldsName())
	}
	for _, i := range l.lostImages {
		fmt.Fprintf(b, "lost image %s of %q on %s\n", i.Name, i.Owner, i.Host)
	}
}

func drawLostCommand(t *rapid.T) Command {
	node := pool(t, "node", "n", 3)
	container := ContainerRef{pool(t, "placement", "p", 9), rapid.SampledFrom([]string{"", "c1", "c2", "c3"}).Draw(t, "container")}
	var objects []ObjectRef
	for kind, prefix := range []string{"net", "vol"} {
		for _, name := range drawNames(t, prefix) {
			objects = append(objects, ObjectRef{[]Kind{Network, Volume}[kind], name, rapid.SampledFrom([]string{name, "e1", "e2"}).Draw(t, "engine ID")})
		}
	}
	switch rapid.IntRange(0, 6).Draw(t, "lost verb") {
	case 0, 1:
		return Command{Miss: &Miss{Node: node, Containers: []ContainerRef{container}, Objects: objects}}
	case 2:
		return Command{ForgetVolume: &ForgetVolume{Name: pool(t, "volume", "vol", 2), Owner: rapid.SampledFrom([]string{"", "alice"}).Draw(t, "owner")}}
	case 3:
		return Command{Release: &Release{Placement: container.Placement, Node: node, Unseen: true}}
	}
	adopt := &Adopt{Node: node, Containers: []Returned{{container, pool(t, "name", "web", 6), rapid.Bool().Draw(t, "running"), rapid.Bool().Draw(t, "fresh")}}}
	for _, o := range objects {
		adopt.Objects = append(adopt.Objects, LostRef{ObjectRef: o, Host: pool(t, "host", "gpu", 3)})
	}
	return Command{Adopt: adopt}
}
