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

// Expectation is what a client has seen before it sent a request.
type Expectation struct {
	// Owner and Identity guard a DELETE that was planned from a list: see [protocol.QueryOwner].
	Owner, Identity string
	// Plan guards a request that a user has approved: see [protocol.QueryPlan].
	Plan string
}

// ReadExpectation returns that of a request.
func ReadExpectation(r *http.Request) Expectation {
	if r.Method == wire.Get {
		return Expectation{}
	}

	query := r.URL.Query()
	e := Expectation{Plan: query.Get(protocol.QueryPlan)}
	if r.Method == wire.Del {
		e.Owner, e.Identity = query.Get(protocol.QueryOwner), query.Get(protocol.QueryIdentity)
	}
	return e
}

// IsSet reports whether the request comes from a list.
func (e Expectation) IsSet() bool { return e.Owner != "" || e.Identity != "" }

// RefuseChanged returns the refusal of a request whose plan is no longer the one that was approved.
func RefuseChanged(subject string) error {
	return wire.Refusef(http.StatusConflict, "nothing was done, because %s has started, changed or been replaced since the question: look again, and repeat this if you still mean it", subject)
}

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
