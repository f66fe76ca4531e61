package containers

import (
	"errors"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// remedy is something that may let the next attempt at a create succeed.
type remedy struct {
	name  string
	when  func(*creation) bool // looks at the last attempt, and does no I/O
	often frequency
	try   func(*creation) bool // reports whether another attempt is worth it
}

// frequency says how often a remedy may cause another attempt.
type frequency int

const (
	// sharesRetries remedies have [maxRetries] among them in each round.
	sharesRetries frequency = iota
	// once is once for each create.
	once
	// untilExhausted remedies have a finite number of things to try, and count these themselves.
	untilExhausted
	// beginsRound is like untilExhausted. But the order then asks for something else, so it gets its retries back.
	beginsRound
)

// maxRetries is how many attempts may follow the first of a round, by remedies that could go on for ever.
const maxRetries = fleet.Tries - 1

// remedies are tried in this order after each attempt that fails, and the first that helps causes the next attempt. To add
// one, add a row.
var remedies = []remedy{
	// The ledger has chosen a host, and that has not made the container.
	{name: "try another host", when: (*creation).isHolderUnavailable, often: sharesRetries, try: (*creation).preferOthers},
	{name: "try another engine", when: (*creation).isRefusedByHolder, often: untilExhausted, try: (*creation).avoidRefuser},

	// The ledger has refused, but may not know yet that a container has gone or ended.
	{name: "free the name", when: (*creation).isNameTaken, often: sharesRetries, try: (*creation).freeName},
	{name: "free ended containers' places", when: (*creation).lacksCapacity, often: once, try: (*creation).freePlaces},

	// No host can take the container as things are.
	{name: "fetch its datasets", when: (*creation).findsNoHost, often: untilExhausted, try: (*creation).fetchData},
	{name: "move its project", when: (*creation).findsNoHost, often: sharesRetries, try: (*creation).moveProject},
	{name: "spread its networks", when: (*creation).findsNoHost, often: beginsRound, try: (*creation).spreadNetworks},
	{name: "let its volumes follow", when: (*creation).findsNoHost, often: beginsRound, try: (*creation).letFollow},
}

// applyRemedy tries the remedies for the last attempt until one helps, and reports whether one did.
func (cr *creation) applyRemedy() bool {
	for _, r := range remedies {
		if r.when(cr) && cr.mayUse(r) && r.try(cr) {
			cr.count(r)
			cr.api.Log.Debug("create is attempted again", "container", cr.order.Reserve.Name, "remedy", r.name)
			return true
		}
	}
	return false
}

func (cr *creation) mayUse(r remedy) bool {
	switch r.often {
	case sharesRetries:
		return cr.retries < maxRetries
	case once:
		return !cr.used[r.name]
	}
	return true
}

func (cr *creation) count(r remedy) {
	cr.used[r.name] = true
	switch r.often {
	case sharesRetries:
		cr.retries++
	case beginsRound:
		cr.retries = 0
	}
}

// When the remedies apply.

// isHolderBusy reports whether the holder has found at the last moment that a port or its disk is taken.
func (cr *creation) isHolderBusy() bool {
	return cr.err == nil && cr.answer.Headers.Get(wire.HeaderBusy) != ""
}

func (cr *creation) isHolderUnavailable() bool {
	return cr.isHolderBusy() || errors.Is(cr.err, errUnreached)
}

func (cr *creation) isRefusedByHolder() bool { return cr.err == nil && !cr.isHolderBusy() }

func (cr *creation) isNameTaken() bool { return wire.IsRefused(cr.err, ledger.Conflict) }

func (cr *creation) lacksCapacity() bool { return LacksCapacity(cr.err) && !cr.isEngineToBlame() }

func (cr *creation) findsNoHost() bool {
	return isFull(cr.err) && !cr.isEngineToBlame() && cr.unsureMove == nil
}

// isEngineToBlame reports whether an engine has refused the container, and no other host has taken it. The cluster had
// capacity then, so nothing is freed or moved for it.
func (cr *creation) isEngineToBlame() bool {
	return cr.order.refusals.First != nil && (cr.err == nil || isFull(cr.err))
}

// What they try.

func (cr *creation) preferOthers() bool {
	cr.api.preferOthers(cr.order)
	return true
}

// avoidRefuser is exhausted after [fleet.MaxRefusals] engines, or sooner if they are slow.
func (cr *creation) avoidRefuser() bool { return cr.api.avoidRefuser(cr.ctx(), cr.order, cr.answer) }

func (cr *creation) freeName() bool { return cr.api.goneOutside(cr.ctx(), cr.order.Reserve.Name) }

func (cr *creation) freePlaces() bool {
	cr.api.FreePlaces(cr.ctx(), &cr.order.Reserve)
	return true
}

// fetchData asks each host once. It also helps once without a host, because a copy may just have arrived.
func (cr *creation) fetchData() bool { return cr.api.fetchData(cr.ctx(), cr.order) }

func (cr *creation) moveProject() (moved bool) {
	moved, cr.unsureMove = cr.api.relocate(cr.ctx(), cr.order)
	return moved
}

// spreadNetworks helps once, and once more after each letFollow, which takes it back.
func (cr *creation) spreadNetworks() bool {
	if !cr.order.maySpread() {
		return false
	}
	cr.order.Reserve.Spread = true
	return true
}

// letFollow helps twice at most: with the volumes that can move at once, and then with those that a queued container can wait for.
func (cr *creation) letFollow() bool { return cr.api.letFollow(cr.ctx(), cr.order) }
