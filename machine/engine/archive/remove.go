package archive

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"strings"
	"syscall"

	"github.com/docker/docker/api/types/container"

	"ddocker/internal/crash"
	"ddocker/internal/durable"
	"ddocker/machine/files/tree"
)

// remove serves DELETE /containers/ID.
func (a *Archive) remove(w http.ResponseWriter, c *call) error {
	if c.flag("link") {
		return refuse(http.StatusInternalServerError, "Conflict, cannot remove the default link name of the container")
	}
	anonymous, err := c.member.anonymousVolumes()
	if err != nil {
		return err
	}
	if !c.flag("v") {
		anonymous = nil
	}

	// Volumes go first, because nothing would name them after a crash. The member stays whole, as it has links to their files.
	// One with a guard can go only afterwards.
	ctx := context.WithoutCancel(c.Context())
	guarded := a.removeOwnVolumes(ctx, c.member, anonymous)
	if err := a.drop(ctx, c.member.id); err != nil {
		return err
	}
	a.removeGuards(ctx, c.member)
	for _, v := range a.removeOwnVolumes(ctx, c.member, guarded) {
		a.cfg.Logger.Debug("the volume of a removed member stays", "volume", v.Name) // engines only log that, too
	}

	a.events.tell(c.member, "destroy", nil)
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// removeOwnVolumes removes the volumes that nothing but one member uses, and returns the others.
func (a *Archive) removeOwnVolumes(ctx context.Context, m *member, volumes []container.MountPoint) (left []container.MountPoint) {
	for _, v := range volumes {
		users, err := a.findUsers(ctx, "volume", v.Name)
		isShared := len(users) > 1 || len(users) == 1 && users[0].id != m.id
		if err != nil || isShared || a.ask(ctx, http.MethodDelete, "/volumes/"+v.Name, nil, nil) != nil {
			left = append(left, v)
		}
	}
	return left
}

// drop deletes a member. The caller must have its turn.
func (a *Archive) drop(ctx context.Context, id string) error {
	a.clearScratch(ctx, id)
	err := a.moveToScratch(id)
	if errors.Is(err, syscall.ENOSPC) { // a removal must work on a full disk
		err = a.whileUnlisted(id, func() error {
			dir := a.path(dirMembers, id)
			if err := errors.Join(tree.Remove(ctx, dir+"/"+partLog), tree.Remove(ctx, dir+"/"+partLayer)); err != nil {
				return err
			}
			return a.moveToScratch(id)
		})
	}
	if err == nil {
		err = durable.Sync(a.path(dirMembers))
	}
	if err != nil {
		return err
	}

	a.cfg.Crash.At(crash.ArchiveDropped)
	a.clearScratch(ctx, id)
	return nil
}

// whileUnlisted takes a member out of the index before its removal, so that no request reads what is left of it. If the removal
// fails, the member is listed again.
func (a *Archive) whileUnlisted(id string, remove func() error) error {
	a.mu.Lock()
	a.index.drop(id)
	a.mu.Unlock()

	err := remove()
	if err != nil {
		a.mu.Lock()
		a.index.addUnread(id)
		a.mu.Unlock()
	}
	return err
}

func (a *Archive) moveToScratch(id string) error {
	from, to := a.path(dirMembers, id), a.path(dirScratch, id)
	if err := os.MkdirAll(a.path(dirScratch), 0o700); err != nil {
		return err
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if err := os.Rename(from, to); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	a.index.drop(id)
	a.garbage++
	return nil
}

// clearScratch removes a member's draft or remains. The caller must have its turn.
func (a *Archive) clearScratch(ctx context.Context, id string) {
	if err := tree.Remove(ctx, a.path(dirScratch, id)); err != nil && ctx.Err() == nil {
		a.cfg.Logger.Warn("files of an archived member not removed yet", "err", err)
	}
}

// Garbage returns a number that grows when a sweep is due: a member was removed, or a list had an abandoned stand-in.
func (a *Archive) Garbage() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.garbage
}

// Sweep removes the drafts and stand-ins that crashes and errors have left, and reads all records. It reports whether this host has
// ever begun to archive a member.
func (a *Archive) Sweep(ctx context.Context) (isUsed bool, err error) {
	if err := cmp.Or(a.locate(ctx), a.completeIndex(ctx)); err != nil || a.path() == "" {
		return false, err
	}
	drafts, err := os.ReadDir(a.path(dirScratch))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	for _, draft := range drafts {
		if done, busy := a.turns.Try(draft.Name()); busy == nil {
			a.clearScratch(ctx, draft.Name())
			done()
		}
	}

	return true, errors.Join(err, a.removeUnused(ctx, true))
}

// RemoveLeftStandIns removes the stand-ins that crashes have left. It spares the guards, so it may run at any time.
func (a *Archive) RemoveLeftStandIns(ctx context.Context) error { return a.removeUnused(ctx, false) }

func (a *Archive) removeUnused(ctx context.Context, withGuards bool) error {
	var rows []container.Summary
	named := url.Values{"all": {"1"}, "filters": {`{"name":["` + standInPrefix + `"]}`}}
	err := a.ask(ctx, http.MethodGet, "/containers/json?"+named.Encode(), nil, &rows)
	for _, row := range rows {
		if len(row.Names) != 1 || !isStandIn(row.Names[0]) {
			continue
		}

		name := strings.TrimPrefix(row.Names[0], "/")
		if isSpared := !withGuards && strings.HasPrefix(name, guardPrefix); !isSpared && !a.isStandInUsed(name) {
			err = errors.Join(err, a.ask(ctx, http.MethodDelete, "/containers/"+row.ID, nil, nil))
		}
	}
	return err
}

// FinishPut completes a [Archive.Put] after which the engine still has the container, unless that call is still running.
func (a *Archive) FinishPut(ctx context.Context, id string) error {
	done, busy := a.turns.Try(id)
	if busy != nil {
		return nil
	}
	defer done()

	// Plain docker may have copied files into the container while the agent was down.
	m, unread := a.read(id)
	original, err := a.inspectInEngine(ctx, id, "size=1")
	if unread == nil && err == nil && original.SizeRw != nil && m.SizeRw >= 0 && *original.SizeRw > m.SizeRw {
		return errors.Join(ErrInUse, a.drop(ctx, id))
	}
	return a.removeOriginal(ctx, id)
}
