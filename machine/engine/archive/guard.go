package archive

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"ddocker/machine/engine"
)

// Plain docker prunes a volume that only members use. So when the last container of such a volume has been removed, one of the
// members gets a guard: a stand-in without files, which mounts the member's volumes and stays as long as the member.

func guardOf(id string) string { return standInPrefix + "guard-" + id }

// GuardVolumes creates the guards that are missing. It does nothing unless a container was removed since the last call.
func (a *Archive) GuardVolumes(ctx context.Context) error {
	if isEmpty, err := a.isEmpty(ctx); isEmpty || err != nil || a.isGuarded.Swap(true) {
		return err
	}

	unused, err := a.listUnusedVolumes(ctx)
	if err != nil {
		a.isGuarded.Store(false)
		return err
	}
	for _, v := range unused {
		if a.countUses("volume", v.Name) > 0 && a.needsGuard(ctx, v.Name) {
			err = errors.Join(err, a.guard(ctx, v.Name))
		}
	}
	return err
}

// needsGuard reports whether a volume has files on this host that no member has links to.
func (a *Archive) needsGuard(ctx context.Context, volume string) bool {
	if engine.AnonymousName.MatchString(volume) {
		return false
	}
	dir, err := a.cfg.Disks.VolumeDir(ctx, volume)
	return err == nil && hasFiles(dir)
}

// guard gives the newest user of a volume a guard.
func (a *Archive) guard(ctx context.Context, volume string) error {
	users, err := a.findUsers(ctx, "volume", volume)
	if len(users) == 0 {
		return err
	}
	m, done, err := a.take(ctx, users[0].id)
	if err != nil {
		return err
	}
	defer done()

	image, missing := a.cfg.RestoreImage(ctx, "", m.Image.Base)
	row, err := m.summary()
	if err := errors.Join(missing, err); err != nil {
		return err
	}

	host := &container.HostConfig{NetworkMode: "none", Tmpfs: map[string]string{}}
	for _, point := range row.Mounts {
		if point.Type == mount.TypeVolume && a.needsGuard(ctx, point.Name) {
			host.Mounts = append(host.Mounts, mountOf(point, nil))
		} else {
			host.Tmpfs[point.Destination] = "" // or the engine may make a new volume
		}
	}
	body, err := json.Marshal(container.CreateRequest{Config: &container.Config{Image: image, Cmd: []string{"none"}}, HostConfig: host})
	if err != nil {
		return err
	}

	a.removeStandIn(ctx, guardOf(m.id)) // it lacks this volume
	return a.ask(ctx, http.MethodPost, "/containers/create?name="+guardOf(m.id), body, nil)
}
