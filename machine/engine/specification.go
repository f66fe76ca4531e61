package engine

import (
	"context"

	"ddocker/machine/engine/cdi"
)

// defaultDirs returns where engines and NVIDIA's runtime read CDI specifications unless they are set otherwise.
func defaultDirs() cdi.Dirs { return cdi.Dirs{"/etc/cdi", "/var/run/cdi"} }

// specificationDirs returns where the engine reads CDI specifications, or nil if it reads none.
func (e *Engine) specificationDirs(ctx context.Context) (_ cdi.Dirs, err error) {
	e.mu.Lock()
	known := e.runtime != ""
	e.mu.Unlock()
	if !known {
		_, err = e.Capacity(ctx)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.cdiDirs, err
}

// ReadsCDI reports whether the engine itself reads CDI specifications, as of the last [Engine.Capacity].
func (e *Engine) ReadsCDI() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.cdiDirs) > 0
}

// SpecificationFaults returns the faults of the specification that the engine reads, or else NVIDIA's runtime: see
// [cdi.Dirs.Faults]. It finds none for an engine on another machine.
func (e *Engine) SpecificationFaults(ctx context.Context, driver cdi.Driver) (map[string]*cdi.Fault, error) {
	dirs, err := e.specificationDirs(ctx)
	if len(dirs) == 0 && e.local {
		dirs = defaultDirs()
	}
	if err != nil || len(dirs) == 0 || e.remote {
		return nil, err
	}
	return dirs.Faults(driver), nil
}

// SpecificationRemedy returns the command that rewrites that specification.
func (e *Engine) SpecificationRemedy() string {
	e.mu.Lock()
	dirs := cdi.Dirs(e.cdiDirs)
	e.mu.Unlock()
	if len(dirs) == 0 {
		dirs = defaultDirs()
	}
	return dirs.Remedy()
}
