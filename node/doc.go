// Package node does an agent's work on its own machine, and decides where containers go.
//
// Package agent creates one Node, runs it, and hands it to the API, which calls it when users
// create, change or remove containers:
//
//	n := node.New(host.Config{ID: id, Log: consensus, Engine: engine, …})
//	go n.Run(ctx, log.AwaitUpgrade)
//	p, index, err := n.Place(ctx, ledger.Reserve{Name: "web", Image: "nginx", …}) // on any node
//	status, reply, err := n.Realize(ctx, p.ID, index, version, body)              // on the node p.Node
//	err = n.Removed(ctx, container)                                               // on the same node
//
// The ledger says who holds what, and the Docker Engine says what exists. A crash can separate the
// two at any moment between a reservation and its container. Reconcile makes them agree again, and
// never removes a container that was used. It also tells the cluster what the machine has and what is
// used outside the cluster.
//
// Node embeds the parts of this work, which are the packages below it. Package runner owns each
// container from its create on. All parts share a Host, from package host.
//
// The package knows nothing of HTTP, of the API or of users' rights. It reaches other nodes only
// through the ledger and host.Peers.
package node
