package fleet

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// Expectation guards a DELETE that was planned from a list: see [protocol.QueryOwner].
type Expectation struct{ Owner, Identity string }

// ReadExpectation returns that of a request.
func ReadExpectation(r *http.Request) Expectation {
	if r.Method != wire.Del {
		return Expectation{}
	}
	query := r.URL.Query()
	return Expectation{query.Get(protocol.QueryOwner), query.Get(protocol.QueryIdentity)}
}

// IsSet reports whether the request expects anything.
func (e Expectation) IsSet() bool { return e != Expectation{} }

func (e Expectation) check(t *Thing) error {
	isOthers := len(t.Owners) == 0 || slices.ContainsFunc(t.Owners, func(owner string) bool { return owner != e.Owner })
	wrongOwner, wrongThing := e.Owner != "" && isOthers, e.Identity != "" && e.Identity != t.Identity
	if wrongOwner || wrongThing {
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("%s was not deleted, because it was used, replaced or given away meanwhile: repeat the command", t.Name)}
	}
	return nil
}

// UnmanagedIdentity is the [Thing.Identity] of every container and volume that was made outside the cluster.
const UnmanagedIdentity = "unmanaged"

// ContainerIdentity returns the [Thing.Identity] of a container, which changes when it is queued or gets another run. P may be nil.
func ContainerIdentity(p *ledger.Placement) string {
	switch {
	case p == nil:
		return UnmanagedIdentity
	case p.HasQueueEntry():
		return ""
	}
	return fmt.Sprintf("%s@%d", p.ID, p.Run)
}

// ImageIdentity returns the [Thing.Identity] of an image, with the names that a reference to it includes.
func ImageIdentity(id string, names ...string) string { return id + "@" + strings.Join(names, ",") }
