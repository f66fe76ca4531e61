package enginetest

import "context"

// Freeze freezes containers until thaw is called, as their control groups would. The engine's answers do not show it, but an
// exec fails.
func (t *Twin) Freeze(_ context.Context, ids []string) (thaw func() error, err error) {
	set := func(frozen bool) error {
		t.mu.Lock()
		defer t.mu.Unlock()
		for _, id := range ids {
			if b := t.containers[id]; b != nil {
				b.frozen = frozen
			}
		}
		return nil
	}
	return func() error { return set(false) }, set(true)
}

// IsFrozen reports whether a container runs, and stands still because of [Twin.Freeze].
func (t *Twin) IsFrozen(container string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	b, _ := t.lookup(container)
	return b != nil && b.running && b.frozen
}
