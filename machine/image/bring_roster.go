package image

import (
	"errors"
	"slices"
)

const (
	// banned is the number of strikes after which a node is not asked again. A node that sent a
	// whole damaged layer gets this many at once. If several nodes sent parts of the layer, each
	// gets one.
	banned = 2
	// someProgress is how many bytes a node must have sent for its failure to count as a lost
	// connection and not as a failed attempt.
	someProgress = 64 << 10
)

// roster knows which nodes may be asked for an image, and how they answered so far. It is used by
// one goroutine at a time.
type roster struct {
	id, self string
	ask      func() []string
	// again is set when an earlier load was damaged. From then on layers come only from holders,
	// not from other receivers.
	again bool
	// hasGuess says that the last description had guessed sizes, and needsSizes that the next must not.
	hasGuess, needsSizes bool

	current  string          // the node that answered last
	lost     string          // the node whose connection broke last: others are preferred
	failed   map[string]bool // nodes that failed since the last progress
	strikes  map[string]int
	reasons  []HolderFailure // the last failure of each node, oldest first
	disputed bool            // a node reported other sizes than the author
}

func newRoster(id, self string, ask func() []string) *roster {
	return &roster{id: id, self: self, ask: ask, failed: map[string]bool{}, strikes: map[string]int{}}
}

// next returns the node to ask. It fails with a *UnavailableError when every holder has failed since
// the last progress.
func (r *roster) next() (string, error) {
	var first, last string
	for _, node := range r.ask() {
		switch {
		case node == r.self || r.failed[node] || r.strikes[node] >= banned:
		case node == r.current:
			return node, nil
		case node == r.lost:
			last = node
		case first == "":
			first = node
		}
	}
	if first == "" {
		first = last
	}
	if first != "" {
		return first, nil
	}
	err := error(&UnavailableError{ID: r.id, Failures: slices.Clone(r.reasons)})
	if r.disputed {
		err = &disputedError{err}
	}
	return "", err
}

// good records that a node answered.
func (r *roster) good(node string) { r.current = node }

// progress forgives earlier failures, because the transfer has advanced since.
func (r *roster) progress() { clear(r.failed) }

// fail records that a node failed after it had sent so many bytes.
func (r *roster) fail(node string, sent int64, err error) {
	r.note(node, err)
	if r.current == node {
		r.current = ""
	}
	var untrue *falseError
	var disputed *disputedError
	switch {
	case errors.As(err, &untrue):
		r.strikes[node] = banned
	case errors.As(err, &disputed):
		r.disputed = true
		r.failed[node] = true
	case sent >= someProgress:
		r.progress()
		r.lost = node
	default:
		r.failed[node] = true
	}
}

// startOver forgives all nodes, and asks for measured sizes from now on. The reasons stay, in case no node is left to ask.
func (r *roster) startOver() {
	*r = roster{id: r.id, self: r.self, ask: r.ask, failed: map[string]bool{}, strikes: map[string]int{}, reasons: r.reasons, needsSizes: true}
}

// ban excludes a node, and allows all others to be asked once more.
func (r *roster) ban(node string, err error) {
	r.note(node, err)
	r.strikes[node] = banned
	r.disputed = false
	r.progress()
}

// blame gives strikes to the nodes that sent a damaged layer.
func (r *roster) blame(senders []string, err error) {
	for _, node := range senders {
		r.note(node, err)
		r.strikes[node]++
		if len(senders) == 1 {
			r.strikes[node] = banned
		}
	}
	r.current = ""
}

func (r *roster) note(node string, err error) {
	r.reasons = slices.DeleteFunc(r.reasons, func(f HolderFailure) bool { return f.Node == node })
	r.reasons = append(r.reasons, HolderFailure{node, err})
}
