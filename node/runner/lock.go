package runner

import "context"

// lockContainer waits until no other operation works on the container: a start, a rest, a change of
// limits, or making it anew. Unless ctx ends first, the caller must call unlockContainer.
func (n *Runners) lockContainer(ctx context.Context, container string) error {
	for {
		unlocked, ok := n.tryLockContainer(container)
		if ok {
			return nil
		}
		select {
		case <-unlocked:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// tryLockContainer is lockContainer without the wait. If the container is locked already, it returns
// false and a channel that is closed when it is unlocked.
func (n *Runners) tryLockContainer(container string) (unlocked <-chan struct{}, ok bool) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if held := n.locked[container]; held != nil {
		return held, false
	}
	n.locked[container] = make(chan struct{})
	return nil, true
}

func (n *Runners) unlockContainer(container string) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	close(n.locked[container])
	delete(n.locked, container)
}

func (n *Runners) isLocked(container string) bool {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return n.locked[container] != nil
}
