package keyed

import (
	"context"
	"sync"
)

// Locks has a lock for each key. The zero value has none locked.
type Locks struct{ held sync.Map }

// Try takes a lock, or returns a channel that is closed when the lock is released.
func (l *Locks) Try(key string) (unlock func(), busy <-chan struct{}) {
	released := make(chan struct{})
	if other, isHeld := l.held.LoadOrStore(key, released); isHeld {
		return nil, other.(chan struct{})
	}
	return func() {
		l.held.Delete(key)
		close(released)
	}, nil
}

// Lock waits for a lock. It fails once ctx has ended.
func (l *Locks) Lock(ctx context.Context, key string) (unlock func(), err error) {
	for ctx.Err() == nil {
		unlock, busy := l.Try(key)
		if busy == nil {
			return unlock, nil
		}
		select {
		case <-busy:
		case <-ctx.Done():
		}
	}
	return nil, context.Cause(ctx)
}

// IsHeld reports whether a lock is taken.
func (l *Locks) IsHeld(key string) bool {
	_, isHeld := l.held.Load(key)
	return isHeld
}
