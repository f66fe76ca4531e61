package engine

import (
	"context"

	"github.com/docker/docker/api/types/system"
)

// askInfo asks the engine to describe itself. That is costly: the engine counts its images, and runs several programs.
func (e *Engine) askInfo(ctx context.Context) (system.Info, error) {
	c, err := e.docker(ctx)
	if err != nil {
		return system.Info{}, err
	}

	e.mu.Lock()
	watched := e.watched
	e.mu.Unlock()
	info, err := c.Info(ctx)

	e.mu.Lock()
	defer e.mu.Unlock()
	if err == nil && !watched.IsZero() && watched.Equal(e.watched) {
		e.info = &info
	}
	return info, err
}

// lastingInfo is askInfo for what only a restart of the engine changes, such as its directories and its storage driver.
// A restart ends the Watch, so an answer serves for as long as that runs.
func (e *Engine) lastingInfo(ctx context.Context) (system.Info, error) {
	e.mu.Lock()
	known := e.info
	e.mu.Unlock()

	if known != nil {
		return *known, nil
	}
	return e.askInfo(ctx)
}
