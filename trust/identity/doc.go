// Package identity establishes who is at the other end of a connection. It has the cluster's
// certificate authority, the certificate of each node, the tokens with which machines join, and the
// one TCP port that serves all of the cluster's protocols over TLS 1.3.
//
// Package agent owns this node's [Identity] and its [Port]. Package api uses the
// package to learn which node or user has sent a request. The package knows who a peer is, but not
// what it may do: that is in the ledger. Functions such as the one given to [Identity.Refuse]
// connect the two. It imports no other package of this module.
//
// The first node of a cluster makes the authority ([NewAuthority]) and signs its own certificate.
// A node that joins sends its certificate request to a member, over a connection made with
// [Token.Client]. Both save the result with [Create], and read it with [Load] at later starts.
//
// # Names
//
// A certificate names its node by a single URI, ddocker://CLUSTER/node/ID. It never does so by host
// name or address, so a node keeps its identity when its machine gets another name or address.
// Certificates contain host names and addresses too, but only for standard TLS clients such as
// docker --tlsverify. This package ignores them.
//
// Users sign their certificates themselves. Only the key of such a certificate matters ([PeerKey]):
// the ledger has the keys of all users.
//
// # Authorities
//
// An authority can be replaced while the cluster runs. It signs a certificate ([Authority.CrossSign])
// for its successor ([Authority.Successor]), and all nodes start to trust both of them
// ([Identity.SetTrust]). From then on the successor signs the nodes' certificates, and in the end
// the nodes trust it alone. Some peers know only the old authority, from a token or from a client's
// files. For them, each node sends the chain from the old authority to the new one along with its
// own certificate.
//
// # Dates
//
// Certificates are valid from five minutes before they are signed, because clocks differ. If the
// clocks of two machines differ by more, the error says so instead of "bad certificate".
package identity
