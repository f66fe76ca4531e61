package moves

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/files"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// restoreVolume offers to replace a volume by its copy, and with a POST does so. It is restoreVolumes for one volume and one backup.
func (a *Moves) restoreVolume(w http.ResponseWriter, c *fleet.Call, v backedUpVolume) error {
	if v.IsRestoring() {
		return cmp.Or(a.checkRestoreSpace(c, v.name, v.Object), conflict(`volume %s is being restored on host %s: see "ddocker volume ls"`, v.name, a.Hosts.Name(v.Home)))
	}

	p, err := a.newRestorePlan(c)
	if err == nil {
		err = cmp.Or(p.addNamed(v), p.listContainers())
	}
	if err != nil {
		return err
	}
	name, _ := p.findHolder(v.Object)
	offer := protocol.RestoreOffer{Name: string(name), From: v.Host, Since: v.Since, Lost: !v.Is(ledger.Present), Removed: v.Is(ledger.Removed | ledger.GivenUp)}
	offer.To, offer.At, offer.GivenUp, offer.Replaced = v.Host, v.Naming.At, p.GivenUp, map[string]string{}
	for _, part := range p.Volumes {
		if part.From != "" {
			return conflict("volume %s is present on host %s: %s gives the volume its name back", v.name, v.Host, advice.RestoreVolume(v.name))
		}
		if part.Kept != "" {
			offer.Replaced[part.Name] = part.Kept
		}
		if has := part.Copy; part.Name == offer.Name {
			offer.Copy, offer.To, offer.At, offer.Bytes = has.Point, part.Host, has.At, has.Bytes
			offer.Consistency, offer.Damaged, offer.Omitted = has.Consistency, has.Damaged, part.Omitted
		}
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if has, _ := l.SelectPoint(v.Object, v.name, protocol.At{Point: v.Naming.Along}); has != nil && len(p.Volumes) == 0 {
			offer.At, offer.Bytes = has.At, has.Bytes
		}
		for _, other := range l.CopiesOf(v.Object) {
			if other.Index != offer.Copy {
				offer.Other = new(status.DescribeCopy(l, v.Object, other))
			}
		}
	})
	if c.Method == wire.Post {
		if err := p.carryOut(c.URL.Query().Get("copy") == strconv.FormatUint(offer.Copy, 10)); err != nil {
			return err
		}
	}
	for _, sentence := range slices.Concat(p.Notes, p.Failures) {
		wire.Warn(w.Header(), sentence)
	}
	wire.Reply(w, http.StatusOK, offer)
	return nil
}

// refusePresent refuses to replace a volume that is well, because the user has not said by what.
func (a *Moves) refusePresent(v backedUpVolume) error {
	ways := advice.RestoreVolume("--from VOLUME "+v.name).String() + " gives its name to another volume"
	if len(v.Backup.Recorded()) == 0 {
		return conflict("volume %s is present on host %s, so there is nothing to restore: it has no backup, but %s", v.name, v.Host, ways)
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if point, refusal := l.SelectPoint(v.Object, v.name, protocol.At{}); refusal == nil {
			point = cmp.Or(l.LastWithFiles(v.Object, point), point)
			ways = fmt.Sprintf("%s goes back to %s, %s", advice.RestoreVolume(v.name).At(point.Index), point.Title(), ways)
		}
	})
	return conflict(`volume %s is present on host %s, so choose what replaces it: %s, "ddocker volume backup %[1]s" lists the points for --at, and %[4]s gets single files back`,
		v.name, v.Host, ways, advice.ReadVolumeBackup(v.name))
}

// checkStaged returns an error unless a host shows the copy of a volume.
func (a *Moves) checkStaged(ctx context.Context, name string, has *ledger.Copy) error {
	if _, err := a.Cfg.Files.StagedOn(ctx, has.Node, has.Stage); errors.Is(err, files.ErrIncomplete) {
		return conflict("host %s has lost the backup of volume %s", a.Hosts.Name(has.Node), name)
	} else if err != nil || a.KeepActive(ctx, has.Node) != nil {
		return a.refuseSilentVolumeBackupHost(name, has.Node)
	}
	return nil
}

// checkRestoreSpace returns an error if the restore of a volume waits for disk space. An abort would give the backup up.
func (a *Moves) checkRestoreSpace(c *fleet.Call, name string, o *ledger.Object) error {
	if m := a.DescribeTransfers(c.Context(), []*ledger.Object{o}, nil)[o.Name]; m.Full {
		return conflict(`volume %s is not restored yet, because the disk of host %s is full: free some space there (see "ddocker system df"), and the restore goes on by itself`, name, m.To)
	}
	return nil
}

func (a *Moves) refuseSilentVolumeBackupHost(name, backupHost string) error {
	return &wire.StatusError{
		Status:  http.StatusServiceUnavailable,
		Message: fmt.Sprintf(`the backup of volume %s is on host %s, which does not answer: see "ddocker nodes"`, name, a.Hosts.Name(backupHost)),
	}
}
