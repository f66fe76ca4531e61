package ledger

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Privileges are what a client has asked of the settings "allow" and "bind_roots" for a container. An inspection cannot tell them
// from what additional_options, the cluster and the engine have added. They are not recorded below level 24.
type Privileges struct {
	// Words are the narrowest words of "allow" that admit the container.
	Words []string `json:"words,omitempty"`
	// Paths are the mounted paths of the host. Only the holder can check where their links lead.
	Paths []string `json:"paths,omitempty"`
	// User replaces the owner in both settings: an administrator has recreated that user's container.
	User string `json:"user,omitempty"`
	// Approved is set if an administrator has the container or its mounts from a user, and for the copy of an adopted container.
	Approved Approval `json:"approved,omitzero"`
}

// IsZero reports whether nothing is recorded.
func (p Privileges) IsZero() bool {
	return len(p.Words)+len(p.Paths) == 0 && p.User == "" && p.Approved == nil
}

// RulesUser returns the user whose "allow" and "bind_roots" hold for the placement.
func (p *Placement) RulesUser() string { return cmp.Or(p.Privileges.User, p.Owner) }

// WhyForbidden says what the ledger has against a use of a placement, which may be nil, or returns "". The files of a
// removed user's container can still be read, moved and backed up.
func (l *Ledger) WhyForbidden(p *Placement, use Occasion) string {
	if p == nil || p.Owner == "" || use == OnCopy {
		return ""
	}
	if use != OnCreate && l.IsRemoved(p.Owner) {
		return fmt.Sprintf("its owner %s was removed", p.Owner)
	}
	if targets := l.UnreadableData(p); len(targets) > 0 {
		return fmt.Sprintf("it mounts a dataset at %s that its owner may not read any more", targets[0])
	}
	if l.RoleOf(p.RulesUser()) == Admin {
		return ""
	}

	for _, word := range p.Privileges.Words {
		if !l.settings.Permits(word) {
			return fmt.Sprintf(`it needs %q, which is not in the setting "allow"`, word)
		}
	}
	for _, path := range p.Privileges.Paths {
		isBelow := func(root string) bool { return strings.HasPrefix(path+"/", root+"/") }
		if !slices.ContainsFunc(l.settings.Roots(p.RulesUser()), isBelow) {
			return fmt.Sprintf(`it mounts %s, which is not in the setting "bind_roots" for %s`, path, p.RulesUser())
		}
	}
	return ""
}

// UnreadableData returns where a placement, which may be nil, mounts datasets that its owner may not read any more.
func (l *Ledger) UnreadableData(p *Placement) (targets []string) {
	// In old logs, a container kept a dataset that its owner could no longer read.
	if p == nil || l.replaysBelow(32) || !l.IsRestricted(p.Owner) {
		return nil
	}
	for _, m := range p.Data {
		if d := l.Dataset(m.ID); d != nil && d.Owner != "" && !l.MayReadDataset(p.Owner, Member, d) {
			targets = append(targets, m.Target)
		}
	}
	return targets
}

// AdviseForbidden returns the way out of [Ledger.WhyForbidden].
func (l *Ledger) AdviseForbidden(p *Placement) string {
	if l.IsRemoved(p.Owner) {
		return `an admin can give it to another user with "ddocker chown"`
	}
	if len(l.UnreadableData(p)) > 0 {
		return `the dataset's owner can run "ddocker dataset share"`
	}
	return `an admin can change that setting (see "ddocker config show")`
}

// CheckOwner returns the refusal of a use that is forbidden, whoever asks. A move that has stopped a container may start it
// again, because stricter rules end no run.
func (l *Ledger) CheckOwner(p *Placement, use Occasion) error {
	why := l.WhyForbidden(p, use)
	if why == "" || p.IsPausedByMove() && !p.IsFrozen() {
		return nil
	}
	return refuse(Conflict, `container %s may not run, because %s: %s, and "ddocker commit" saves the container's files for a new one`,
		p.Name, why, l.AdviseForbidden(p)).Refusal
}

// privilegesAfterChown returns the privileges of a placement that its owner is about to lose. An administrator who gives a
// container away grants the words that users lack. Paths are never granted: the new owner may be able to change their links.
func (l *Ledger) privilegesAfterChown(p *Placement, to string) Privileges {
	after := Privileges{Paths: p.Privileges.Paths}
	isFromUser := l.IsRestricted(p.RulesUser()) || p.Privileges.Approved != nil
	// In old logs, nothing needed an approval.
	if !l.replaysBelow(32) && isFromUser && !l.IsRestricted(to) {
		after.Approved = p.Privileges.Approved.orPending()
	}

	for _, word := range p.Privileges.Words {
		if l.RoleOf(p.RulesUser()) != Admin || l.settings.Permits(word) {
			after.Words = append(after.Words, word)
		}
	}
	return after
}

// GrantedByChown returns the words of "allow" that users lack, and that a new owner of the placement would not need.
func (l *Ledger) GrantedByChown(p *Placement) []string {
	needed := l.privilegesAfterChown(p, "").Words
	return slices.DeleteFunc(slices.Clone(p.Privileges.Words), func(word string) bool { return slices.Contains(needed, word) })
}
