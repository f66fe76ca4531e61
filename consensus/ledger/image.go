package ledger

import (
	"strings"
	"time"

	"github.com/distribution/reference"
)

// Image is a name in the cluster and the image that it stands for. An Image in the ledger is never
// modified: a change replaces it.
type Image struct {
	// Name is in the form that Docker shows, with its tag: "python3_cuda:numpy".
	Name string `json:"name"`
	// ID is the digest of the image's configuration, "sha256:…". Empty while the image is being
	// made.
	ID    string `json:"id,omitempty"`
	Owner string `json:"owner,omitempty"`
	// Layers are the image's layers, the lowest first. Empty if no node could list them.
	Layers []Layer `json:"layers,omitempty"`
	// HasChanges says of code that it is two layers: a whole one, and the changes to that.
	HasChanges bool `json:"hasChanges,omitempty"`
	// Node is where the image was made or is being made.
	Node    string    `json:"node,omitempty"`
	Created time.Time `json:"created"` // the leader's time when the name was taken or renewed
	// Claim is the ID of the claim while the image is being made, then empty.
	Claim string `json:"claim,omitempty"`
	// Commit is copied from the claim.
	Commit bool `json:"commit,omitempty"`
	// Index is the log index at which the name was taken. It distinguishes two images that had the
	// same name one after the other.
	Index uint64 `json:"index,omitempty"`
	// Registry says that the image was pulled by this name, so that its registry may have a newer
	// one.
	Registry bool `json:"registry,omitempty"`
	// Used says that a removed container of the cluster had the image, or that a job was submitted with it: see [Ledger.UsedImages].
	Used bool `json:"used,omitempty"`
	// Shared is stored from level 32 on, and only the ledger sets it. Readers ask [Ledger.IsImageShared].
	Shared bool `json:"shared,omitempty"`
	// Borrowed says that the name is a tag of another user's image. Its owner cannot share the image, and can read it only while
	// it is shared, or the name has a Lender. That is the shared name from which the tag was made, until it is unshared.
	Borrowed bool   `json:"borrowed,omitempty"`
	Lender   string `json:"lender,omitempty"`
}

// Layer is one layer of an image.
type Layer struct {
	Chain string `json:"chain"` // chain ID, "sha256:…": it identifies the layer and all below it
	Size  int64  `json:"size"`  // bytes, as a tar
}

// Size returns the bytes of all layers.
func (i *Image) Size() (size int64) {
	for _, l := range i.Layers {
		size += l.Size
	}
	return size
}

// Holding is an image that the engine of a node has.
type Holding struct {
	ID string `json:"id"` // as in Image
	// Names are its tags and digests in Docker's short form, sorted.
	Names []string `json:"names,omitempty"`
	Size  int64    `json:"size,omitempty"` // bytes, as the engine reports them
	// Index is the log index at which a command gave the node the image, before the node listed
	// it. 0 if the node has listed it.
	Index uint64 `json:"index,omitempty"`
}

// Removal is a name that was removed from an image in the cluster, and that some nodes must still
// remove.
type Removal struct {
	Name  string `json:"name"`
	ID    string `json:"id"`
	Index uint64 `json:"index"` // log index of the removal
	// Nodes are the nodes that had the image and have not listed their images without the name
	// since, sorted.
	Nodes []string `json:"nodes"`
	// Force says that the name is removed even if containers use the image.
	Force bool `json:"force,omitempty"`
	// Moved says that another image got the name. This one stays on the nodes without a name, as
	// with Docker.
	Moved bool `json:"moved,omitempty"`
	// Owner and Registry are as the name had them. A node that is removed and joins again brings the name back.
	Owner    string `json:"owner,omitempty"`
	Registry bool   `json:"registry,omitempty"`
}

// digestName is no valid repository name: "sha256:…" is an ID.
const digestName = "sha256"

// ImageName returns the name in the form that Docker shows, with its tag. It returns false if ref
// is not a name or contains a digest.
func ImageName(ref string) (name string, ok bool) {
	named, err := reference.ParseNormalizedNamed(ref)
	if err != nil || reference.FamiliarName(named) == digestName {
		return "", false
	}
	if _, digested := named.(reference.Digested); digested {
		return "", false
	}
	return reference.FamiliarString(reference.TagNameOnly(named)), true
}

// imageDigest returns a name with a digest in the form that Docker lists, without a tag. It
// returns false if ref has no digest.
func imageDigest(ref string) (name string, ok bool) {
	named, err := reference.ParseDockerRef(ref)
	if err != nil {
		return "", false
	}
	if _, ok := named.(reference.Digested); !ok {
		return "", false
	}
	return reference.FamiliarString(named), true
}

// exactName reports whether text is a name in the form in which the ledger stores it.
func exactName(text string) bool {
	name, ok := ImageName(text)
	return ok && name == text
}

// Short returns an ID in the short form that Docker shows.
func Short(id string) string {
	id = strings.TrimPrefix(id, "sha256:")
	return id[:min(12, len(id))]
}
