package fleet

import (
	"fmt"
	"net/http"
	"slices"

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
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("%s was not deleted, because it was replaced or given away meanwhile: repeat the command", t.Name)}
	}
	return nil
}
