package ledger

import "encoding/json"

// A hub creates its students' containers and homes as an administrator. A home stays the administrator's to manage, since a
// student need not be a user, but its files are the student's: see [Object.Account].

// SomeAccount is the account of a volume that may be a student's home, although the ledger does not know whose.
const SomeAccount = "*"

// noteAccount marks the administrators' volumes that a container with an account mounts.
func (l *Ledger) noteAccount(p *Placement) {
	// In old logs, volumes had no accounts.
	if p.Account == "" || l.replaysBelow(36) {
		return
	}

	for _, name := range p.Volumes {
		if o := l.Object(Volume, name); l.mayGetAccount(o) {
			l.setAccount(o, p.Account)
		}
	}
}

func (l *Ledger) mayGetAccount(o *Object) bool {
	if o == nil || o.Cache || l.RoleOf(o.Owner) != Admin {
		return false
	}
	return o.Account == "" || o.Account == SomeAccount
}

func (l *Ledger) setAccount(o *Object, account string) {
	marked := *o
	marked.Account = account
	l.putVolume(&marked)
}

// markPossibleHomes runs when the level rises to 36. Nothing tells the home of a student who is logged out from an
// administrator's own volume, unless that is unused so far, anonymous, or of a compose project.
func (l *Ledger) markPossibleHomes() {
	for _, o := range l.Objects(Volume) {
		var spec struct{ Labels map[string]string }
		_ = json.Unmarshal(o.Spec, &spec) // without a spec it has no labels
		isComposed := spec.Labels["com.docker.compose.project"] != ""
		if l.mayGetAccount(o) && o.Users > 0 && !anonymous.MatchString(o.Name) && !isComposed {
			l.setAccount(o, SomeAccount)
		}
	}
}
