package apitest

import (
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

// Propose makes the ledger carry out a command and does nothing after it, like a node that dies
// then.
func (w *World) Propose(c ledger.Command) {
	w.Helper()
	if _, _, err := w.Hosts[0].Replica.Propose(w.Context(), c); err != nil {
		w.Fatal(err)
	}
}

// DropStored removes fields from the records of the ledger's snapshot, as if a release without them had stored it.
func (w *World) DropStored(fields ...string) {
	w.Helper()
	err := w.Log.Rewrite(func(record map[string]any) {
		for _, field := range fields {
			delete(record, field)
		}
	})
	if err != nil {
		w.Fatal(err)
	}
}

// VoteSetting returns what the ledger says of a node's vote.
func (w *World) VoteSetting(id string) (request ledger.Suffrage) {
	w.Hosts[0].Replica.View(func(l *ledger.Ledger) { request = l.Node(id).Vote })
	return request
}

// Configure replaces the settings of the cluster.
func (w *World) Configure(s settings.Settings) {
	w.Helper()
	if _, _, err := w.Hosts[0].Replica.Propose(w.Context(), ledger.Command{Configure: &s}); err != nil {
		w.Fatal(err)
	}
}

// TypedSettings returns the settings of a cluster with two types.
func TypedSettings() settings.Settings {
	s := settings.Default()
	s.Types = []settings.Type{
		{Name: "cpu", Cores: 2, Memory: 4 << 30},
		{Name: "1x TITAN Xp", Cores: 4, Memory: 8 << 30, GPUs: []string{"TITAN Xp"}},
	}
	return s
}

// Allow replaces the settings by the defaults with exactly these rights for users.
func (w *World) Allow(words ...string) {
	w.Helper()
	s := settings.Default()
	s.ImageReplicas, s.Allow = 1, append([]string{}, words...)
	w.Configure(s)
}

// AllowBinds replaces the settings by ones in which each user may mount a directory of their own in dir,
// with these additional_options and the types of Offers.
func (w *World) AllowBinds(dir string, options ...string) {
	w.Helper()
	s := settings.Default()
	s.ImageReplicas, s.BindRoots, s.Options = 1, []string{dir + "/{user}"}, options
	s.Types = TypedSettings().Types
	w.Configure(s)
}

// SetVisibility sets what users see of others' things: "all" or "own".
func (w *World) SetVisibility(visibility string) {
	w.Helper()
	r := w.Hosts[0].Replica
	var command ledger.Command
	r.View(func(l *ledger.Ledger) {
		s := l.Settings()
		s.Visibility = visibility
		command.Configure = &s
	})
	if _, _, err := r.Propose(w.Context(), command); err != nil {
		w.Fatal(err)
	}
	w.Settle()
}
