package ledger

import "time"

// MaxMerge is how many images of one Merge are used. The rest is ignored: the node sends it in
// another Merge.
const MaxMerge = 256

// Claim reserves a name for an image that is being made. After a day another claim may take the
// name over. Repeating a Claim changes nothing.
type Claim struct {
	Claim string `json:"claim"` // the ID of the claim
	Name  string `json:"name"`
	Node  string `json:"node"` // the node that makes the image
	Owner string `json:"owner,omitempty"`
	// Commit says that the image comes from "docker commit". The node is asked at once, and never
	// makes the image if that request does not reach it.
	Commit bool `json:"commit,omitempty"`
	// Private is as in NameImage.
	Private bool `json:"private,omitempty"`
}

// NameImage gives a free name to an image that some node has. If the image already has the name,
// nothing changes.
type NameImage struct {
	// Image must have a Name and an ID. If it names a Node, that node has the image now; otherwise
	// some node must have listed it. The ledger sets Created, Claim and Index itself.
	Image Image `json:"image"`
	// Claim is the ID of the claim that this fulfils, or empty.
	Claim string `json:"claim,omitempty"`
	// Was is the image that may lose the name, if it has the same owner or none. Empty if the name
	// must be free. Builds use it, so that a name stands for what was built last. Was may be the
	// image itself, which then gets an owner if it has none.
	Was string `json:"was,omitempty"`
	// Renew sets Created anew for a name that the image must already have. A submit protects its code with that.
	Renew bool `json:"renew,omitempty"`
	// Private occurs only in logs of levels 32 to 35, where it kept an administrator's name from being shared.
	Private bool `json:"private,omitempty"`
}

// Merge gives names to images that a node already had by itself, at most MaxMerge of them. It
// skips a name that stands for another image, a name that the node must still remove, and one that
// the node did not list last.
type Merge struct {
	Node   string  `json:"node"`
	Images []Image `json:"images"`
}

// Unclaim gives up a claim. It is no error if the claim does not exist.
type Unclaim struct {
	Claim string `json:"claim"`
}

// Unname removes a name from an image, on all nodes.
type Unname struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	// Force permits removing the last name of an image that containers use.
	Force bool `json:"force,omitempty"`
	// Created, unless it is zero, must be that of the name. So a name stays if it was renewed meanwhile.
	Created time.Time `json:"created,omitzero"`
}

// Evict permits a node to remove its copy of an image. It is refused unless as many other nodes
// have a copy as the settings demand, dead nodes included: the ledger does not know which nodes
// are alive. From then on the node does not count as a holder of the image, until it lists the
// image again.
type Evict struct {
	Node string `json:"node"`
	ID   string `json:"id"`
}
