package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"ddocker/machine/engine"
)

// Plain docker would prune a named volume that only members use. So the volume has a guard for as long as they do: a hidden,
// empty container that mounts it. An anonymous volume needs none, because its member has links to the files, until another
// container mounts the volume and may change it.

const guardPrefix = standInPrefix + "guard-"

// Guard gives named volumes their guards, before a container that mounts them is archived. It must not run beside [Archive.Sweep].
func (a *Archive) Guard(ctx context.Context, volumes ...string) error {
	for _, name := range volumes {
		if engine.AnonymousName.MatchString(name) {
			continue
		}
		if err := a.guard(ctx, name); err != nil {
			return fmt.Errorf("guard volume %s: %w", name, err)
		}
	}
	return nil
}

// guardAnonymous gives a member's anonymous volumes their guards, before another container mounts them.
func (a *Archive) guardAnonymous(ctx context.Context, id string) error {
	m, err := a.read(id)
	if err != nil {
		return err
	}

	anonymous, err := m.anonymousVolumes()
	for _, v := range anonymous {
		err = errors.Join(err, a.guard(ctx, v.Name))
	}
	return err
}

func (a *Archive) hasGuard(ctx context.Context, volume string) (bool, error) {
	_, err := a.inspectInEngine(ctx, guardPrefix+volume, "")
	if isNotFound(err) {
		return false, nil
	}
	return err == nil, err
}

func (a *Archive) guard(ctx context.Context, volume string) error {
	done, err := a.turns.Lock(ctx, turnOfGuards)
	if err != nil {
		return err
	}
	defer done()

	dir, err := a.cfg.Disks.VolumeDir(ctx, volume)
	if _, elsewhere := os.Stat(dir); err != nil || elsewhere != nil {
		return err
	}
	if has, err := a.hasGuard(ctx, volume); has || err != nil {
		return err
	}

	if a.guardImage == "" || isNotFound(a.ask(ctx, http.MethodGet, "/images/"+a.guardImage+"/json", nil, nil)) {
		if a.guardImage, err = a.cfg.EmptyImage(ctx); err != nil {
			return err
		}
	}
	point := container.MountPoint{Type: mount.TypeVolume, Name: volume, Destination: "/volume"}
	body, err := json.Marshal(container.CreateRequest{
		Config:     &container.Config{Image: a.guardImage, Cmd: []string{"none"}},
		HostConfig: &container.HostConfig{NetworkMode: "none", Mounts: []mount.Mount{mountOf(point, nil)}},
	})
	if err != nil {
		return err
	}
	return a.ask(ctx, http.MethodPost, "/containers/create?name="+guardPrefix+volume, body, nil)
}

// RenewGuards replaces the guards that plain docker has removed. It does nothing unless a container was removed since the last call.
func (a *Archive) RenewGuards(ctx context.Context) error {
	if isEmpty, err := a.isEmpty(ctx); isEmpty || err != nil || a.isGuarded.Swap(true) {
		return err
	}

	unused, err := a.listUnusedVolumes(ctx)
	for _, v := range unused {
		if a.countUses("volume", v.Name) > 0 {
			err = errors.Join(err, a.Guard(ctx, v.Name))
		}
	}
	if err != nil {
		a.isGuarded.Store(false)
	}
	return err
}

// removeGuards frees the volumes of which a removed member was the last user.
func (a *Archive) removeGuards(ctx context.Context, removed *member) {
	row, err := removed.summary()
	if err != nil || len(row.Mounts) == 0 || a.completeIndex(ctx) != nil {
		return // a sweep removes them
	}

	for _, point := range row.Mounts {
		if point.Type == mount.TypeVolume && !a.mayUse("volume", point.Name) {
			a.removeStandIn(ctx, guardPrefix+point.Name)
		}
	}
}
