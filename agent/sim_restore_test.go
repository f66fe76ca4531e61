package agent

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"ddocker/consensus/ledger"
)

// restoreWithin is how long the administrator waits for a snapshot to be saved or restored.
const restoreWithin = 15 * time.Second

// saveAndRestore saves a snapshot, removes an administrator whom it has, and restores it on another
// machine after f.For. Clients and other faults go on meanwhile.
func (s *simulation) saveAndRestore(f *fault) {
	h, other := s.machines[f.Host], s.machines[f.Other]
	admin := fmt.Sprint("admin", int64(f.At))
	added := s.try(h, http.MethodPost, "/ddocker/users?role=admin&name="+admin) == nil
	ctx, cancel := context.WithTimeout(context.Background(), restoreWithin)
	defer cancel()
	saved, err := h.snapshot(ctx, http.MethodGet, nil)
	s.note(-1, "%s saves a snapshot: %v", h.name, err)
	if err != nil {
		return
	}
	if added && s.try(h, http.MethodDelete, "/ddocker/users/"+admin) == nil {
		s.mu.Lock()
		s.dismissed = append(s.dismissed, admin)
		s.mu.Unlock()
	}
	time.Sleep(f.For)
	ctx, cancel = context.WithTimeout(context.Background(), restoreWithin)
	defer cancel()
	report, err := other.snapshot(ctx, http.MethodPut, saved)
	s.note(-1, "%s restores the snapshot: %s %v", other.name, report, err)
	if err == nil {
		s.tookEffect(f)
	}
}

// restored returns the removed administrators whom the ledger has again.
func (s *simulation) restored() (wrong []string) {
	s.hosts[0].inside().Log.View(func(l *ledger.Ledger) {
		for _, name := range s.dismissed {
			if l.User(name) != nil {
				wrong = append(wrong, name+" was removed, and is a user again")
			}
		}
	})
	return wrong
}
