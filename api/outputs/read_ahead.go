package outputs

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"sync"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
)

const (
	// membersAhead is how many outputs are read at once, and smallOutput how large each may be, in bytes.
	membersAhead = 8
	smallOutput  = 2 << 20
)

// readAhead reads the outputs of members in their order. An engine takes longer to begin a small archive than to send it, so the next
// ones are read into memory meanwhile. A large one waits for its turn, because an engine locks a container while its archive is open.
type readAhead struct {
	collector *Collector
	owner     fleet.Caller
	rest      []*ledger.Placement
	// begun has the results for the first of rest. They are nil for an output that must be read in its turn.
	begun   []chan *memberOutput
	reading sync.WaitGroup
}

// readNext is [Collector.read] for the next member.
func (r *readAhead) readNext(ctx context.Context, use func(memberOutput) error) (err error) {
	p, isSmall := r.rest[0], false
	var early *memberOutput
	if len(r.begun) > 0 {
		early, r.begun = <-r.begun[0], r.begun[1:]
	}
	r.rest = r.rest[1:]

	if early != nil {
		r.begin(ctx)
		if err := use(*early); err != nil {
			return fmt.Errorf("%s:%s: %w", p.Name, early.origin, err)
		}
		return nil
	}

	// The members of a sweep are alike, so this one shows whether it is worth trying.
	err = r.collector.read(ctx, r.owner, p, func(o memberOutput) error {
		counted := &io.LimitedReader{R: o.archive, N: math.MaxInt64}
		defer func() { isSmall = math.MaxInt64-counted.N <= smallOutput }()
		o.archive = counted
		return use(o)
	})
	if err == nil && isSmall {
		r.begin(ctx)
	}
	return err
}

func (r *readAhead) begin(ctx context.Context) {
	for len(r.begun) < min(membersAhead, len(r.rest)) {
		p, result := r.rest[len(r.begun)], make(chan *memberOutput, 1)
		r.begun = append(r.begun, result)
		r.reading.Go(func() { result <- r.readSmall(ctx, p) })
	}
}

// readSmall returns a member's whole output, or nil.
func (r *readAhead) readSmall(ctx context.Context, p *ledger.Placement) (small *memberOutput) {
	_ = r.collector.read(ctx, r.owner, p, func(o memberOutput) error { // the reading in turn tells of an error
		whole, err := io.ReadAll(io.LimitReader(o.archive, smallOutput+1))
		if err == nil && len(whole) <= smallOutput {
			o.archive, small = bytes.NewReader(whole), &o
		}
		return err
	})
	return small
}
