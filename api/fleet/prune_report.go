package fleet

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"ddocker/api/plans"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// describeUnpruned says what the prune leaves out. The words are the same for all kinds, so that "system prune" has them once.
func (s *PruneScope) describeUnpruned() []string {
	warnings := slices.Clone(s.plan.Warnings)
	if len(s.away) > 0 {
		warnings = append(warnings, fmt.Sprintf(`hosts that do not answer are skipped (%s): see "ddocker nodes"`, strings.Join(slices.Sorted(slices.Values(s.away)), ", ")))
	}
	if s.spared > 0 {
		warnings = append(warnings, "what belongs to other users or to nobody is kept: to list that, add --all-users --dry-run")
	}
	return warnings
}

// warnUnasked tells a client that has seen no plan what was left out, what other users have lost, and what cannot start.
func (s *PruneScope) warnUnasked(w http.ResponseWriter, sees func(owner string) bool) {
	const maxText = 4000 // characters; clients limit the size of a header

	for _, warning := range s.describeUnpruned() {
		wire.Warn(w.Header(), warning)
	}

	plan := plans.Redact(s.plan, sees)
	losses := plan.Select(func(e protocol.Effect) bool {
		isAnothers := e.Owner != "" && e.Owner != s.caller
		return isAnothers || e.Change == protocol.ChangeBlocked
	})
	if losses.ChangesAnything() {
		wire.Warn(w.Header(), fmt.Sprintf("%.*s", maxText, strings.Join(losses.Sentences(), ". ")))
	}
}

// preview writes the plan as the answer to a dry run.
func (s *PruneScope) preview(sees func(owner string) bool) protocol.PrunePreview {
	p := protocol.PrunePreview{Spared: s.spared, Warnings: s.plan.Warnings, Away: s.away}
	for _, e := range plans.Redact(s.plan, sees).Effects {
		switch {
		case e.Change == protocol.ChangeBlocked:
			p.Blocked = append(p.Blocked, e)
		case e.IsOfBackup(): // it follows its thing
			p.Things[len(p.Things)-1].KeepsBackup = true
		case e.Change == protocol.ChangeRemoved:
			p.Things = append(p.Things, protocol.Prunable{Key: previewKey(e), Name: e.Name, Owner: e.Owner, Hosts: e.Hosts})
		}
	}
	return p
}

// previewKey returns the [protocol.Prunable.Key] of a thing.
func previewKey(e protocol.Effect) string {
	if e.Kind == protocol.ItemContainer && e.Job == "" {
		return e.ID
	}
	return e.RemovalKey()
}
