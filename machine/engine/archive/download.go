package archive

import (
	"cmp"
	"errors"
	"net/http"
	"os"
	"path"
	"strings"
	"sync"

	"github.com/docker/docker/api/types/mount"

	"ddocker/machine/engine/archive/layers"
)

// download sends a member's own files, code and volumes, and leaves the rest to the engine. If that cannot have the image, or
// would send a damaged file, the answer has what is sound here, names the rest, and fails.
func (a *Archive) download(w http.ResponseWriter, c *call) error {
	ctx, m := c.Context(), c.member
	row, err := m.summary()
	if err != nil {
		return err
	}
	before, err := os.Stat(m.path(partLayer))
	if err != nil {
		return cmp.Or(a.verify(ctx, m, within(partLayer)), err)
	}

	stack := layers.Stack{Upper: m.path(partLayer), Code: a.codeLayer(m), Shared: m.Shared}
	stack.CheckCode = sync.OnceValue(func() error { return a.checkCode(ctx, m) })
	for _, point := range row.Mounts {
		if point.Type != mount.TypeTmpfs {
			stack.Mounts = append(stack.Mounts, point.Destination)
		}
	}
	reads, needsEngine := stack.Trace(c.Request)
	if errors.Is(needsEngine, layers.ErrNeedsMount) {
		if stack.Volumes, err = a.findReadableVolumes(ctx, m.id); err != nil {
			return err
		}
		reads, needsEngine = stack.Trace(c.Request)
	}

	inContainer := func(at string) string { return path.Join("/", strings.TrimPrefix(at, partLayer)) }
	stack.Fault = a.verify(ctx, m, func(at string) bool { return within(partLayer)(at) && reads(inContainer(at)) })
	if damage, is := errors.AsType[*damageError](stack.Fault); is {
		stack.Damaged = map[string]bool{}
		for _, at := range damage.paths {
			stack.Damaged[inContainer(at)] = true
		}
	} else if stack.Fault != nil {
		return stack.Fault
	} else if needsEngine != nil {
		a.cfg.MakeRoomFor(c.Request)
		if _, stack.Fault = a.restoreImage(ctx, m); stack.Fault == nil {
			return errNeedsEngine
		}
	}
	err = stack.Serve(w, c.Request, m.id)

	// Files may be missing from the copy if the member was removed, retried or written to meanwhile, or a volume was pruned.
	after, gone := os.Stat(m.path(partLayer))
	for _, point := range row.Mounts {
		if stack.Volumes[point.Destination] != "" && gone == nil {
			_, gone = a.cfg.Disks.Volume(ctx, point.Name)
		}
	}
	if gone != nil || !os.SameFile(before, after) || !a.Has(m.id) {
		return refuse(http.StatusConflict, "container %s has changed during the copy: try again", m.Name)
	}
	return err
}
