package gossip

import "github.com/hashicorp/memberlist"

// warning is the first byte of a message that says that a member does not answer. The member's ID follows. A release that
// knows only loads ignores it.
const warning = 0x80

// Warn tells all live members at once that a member does not answer, by one packet each. See Config.Warned.
func (g *Gossip) Warn(id string) {
	list := g.list.Load()
	if list == nil {
		return
	}
	message := append([]byte{warning}, id...)
	for _, m := range g.Members() {
		if m.Alive && m.ID != id && m.ID != g.cfg.ID {
			// A member that misses the packet learns the same from gossip, some seconds later.
			list.SendToAddress(memberlist.Address{Addr: m.Addr, Name: m.ID}, message)
		}
	}
}
