package host

import (
	"ddocker/consensus/ledger"
)

// AsideName is the old container's name in the meantime.
func AsideName(p *ledger.Placement, container string) string {
	return ledger.Short(container) + "." + p.Name
}

// NameWithHost returns the name of a container or volume of this host whose own name has gone to its successor.
func (n *Host) NameWithHost(name string) string {
	return ledger.NameWithHost(name, n.Cfg.Name)
}

// SpareName returns the name of a container that comes back and finds its name taken.
func SpareName(name, container string) string { return name + "-" + ledger.Short(container) }
