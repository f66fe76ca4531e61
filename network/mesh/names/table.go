package names

import "net/netip"

// Table is what a host answers, and for which of its containers. The zero Table means no socket, rule or mark.
type Table struct {
	Networks []Network `json:"networks,omitempty"`
	Clients  []Client  `json:"clients,omitempty"`
}

// Network has the containers of one network, on all hosts.
type Network struct {
	Name    string   `json:"name"`
	Members []Member `json:"members"`
	// Local are the names that containers of this host have on it, in lower case. The engine answers for those that
	// no member has.
	Local []string `json:"local,omitempty"`
}

// Member is a container on a network.
type Member struct {
	Node string `json:"node"` // ID of its host
	// Names begin with the container's name. Aliases, host name and short ID follow. Case does not matter.
	Names     []string     `json:"names"`
	Addresses []netip.Addr `json:"addresses"`
}

// Client is a container of this host whose queries are answered. It may be running or not.
type Client struct {
	Container string `json:"container"` // the engine's full ID
	// Networks are the names of its networks. The first one that has a name answers for it.
	Networks []string `json:"networks"`
	// Links has names of members, by the aliases under which only this client knows them. All are in lower case.
	Links map[string]string `json:"links,omitempty"`
	// Gateways are this host's addresses on those networks.
	Gateways []netip.Addr `json:"gateways"`
}
