package host

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
)

const (
	// maxPart limits the bytes of a list in one command. A command may have twice as many in all.
	maxPart = 512 << 10
	// amendTries is how often the changes of an observation are proposed if the whole observation fits into no command.
	amendTries = 5
)

// SplitForLog splits a list into parts that each fit into a command, and have at most so many items.
func SplitForLog[T any](list []T, most int) (parts [][]T) {
	size := 0
	for _, item := range list {
		data, _ := json.Marshal(item) // the command's encoding reports the error
		size += len(data) + 1
		if len(parts) == 0 || size > maxPart || len(parts[len(parts)-1]) == most {
			parts, size = append(parts, nil), len(data)+1
		}
		parts[len(parts)-1] = append(parts[len(parts)-1], item)
	}
	return parts
}

// reportInParts makes now the ledger's observation, with as many commands as its new images need. Only the last command says
// that an image is gone or that a removal is done, so a crash in between loses nothing.
func (n *Host) reportInParts(ctx context.Context, now ledger.Observe) error {
	var was ledger.Observe
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if m := l.Node(now.Node); m != nil {
			was = m.Observed
		}
	})
	changed := slices.DeleteFunc(slices.Clone(now.Images), func(h ledger.Holding) bool {
		old := ledger.FindHolding(was.Images, h.ID)
		return old != nil && old.Size == h.Size && slices.Equal(old.Names, h.Names)
	})

	partial := now
	partial.Images, partial.Seen = was.Images, was.Seen
	for parts := SplitForLog(changed, len(changed)); len(parts) > 1; parts = parts[1:] {
		merged := slices.Concat(parts[0], partial.Images)
		slices.SortStableFunc(merged, func(a, b ledger.Holding) int { return strings.Compare(a.ID, b.ID) })
		partial.Images = slices.CompactFunc(merged, func(a, b ledger.Holding) bool { return a.ID == b.ID })
		if err := n.report(ctx, partial); err != nil {
			return err
		}
	}
	return n.report(ctx, now)
}

// report proposes an observation, and returns when this replica shows it.
func (n *Host) report(ctx context.Context, now ledger.Observe) error {
	changes := func(l *ledger.Ledger) ledger.Command { return l.Report(now) }
	command := ledger.See(n.Cfg.Log, changes)
	for try := 1; ; try++ {
		_, index, err := n.Cfg.Log.Propose(ctx, command)
		if err == nil {
			return n.Cfg.Log.Wait(ctx, index)
		}
		wasBehind := command.Amend != nil && ledger.RefusalIn(err) != nil
		if !wasBehind || try == amendTries {
			return err
		}

		if fitsWhole := len(SplitForLog(now.Images, len(now.Images))) <= 1; fitsWhole {
			command = ledger.Command{Observe: &now}
			continue
		}
		if err := n.Cfg.Log.Read(ctx); err != nil {
			return err
		}
		command = ledger.See(n.Cfg.Log, changes)
	}
}
