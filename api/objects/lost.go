package objects

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// A volume is lost while its host is out of the cluster, or its engine runs without it. It keeps its name
// and its owner, and cannot be used until it is back or is given up.

// FindVolumeRecord is [Objects.FindObject] for a volume that may be lost. Name is the engines'.
func (a *Objects) FindVolumeRecord(ctx context.Context, name string) (ledger.VolumeRecord, error) {
	f, err := a.FindObject(ctx, ledger.Volume, name)
	v := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) ledger.VolumeRecord { return l.VolumeRecord(name) })
	if v.Is(ledger.Lost) {
		return v, nil
	}
	if f.Object == nil {
		v.Lifecycle = ledger.Unmanaged
	}
	v.Object, v.Node, v.Host = f.Object, f.Node, a.Hosts.Name(f.Node) // a cache is found on any of its hosts
	return v, err
}

// locateVolume returns where the volume of a call is, or says that it is lost.
func (a *Objects) locateVolume(c *fleet.Call) (Found, error) {
	if c.Volume.Is(ledger.Lost) {
		return Found{}, cmp.Or[error](a.refuseLost(ledger.Volume, c.Ref), &ledger.Refusal{Code: ledger.Unknown, Message: noSuch(ledger.Volume, c.Ref)})
	}
	return a.locate(c.Ref, c.Volume), nil
}

// locate returns where a present volume is. Ref is the engines' name, or HOST/NAME.
func (a *Objects) locate(ref string, v ledger.VolumeRecord) Found {
	_, name := a.CutNode(ref)
	return Found{Node: v.Node, ID: name, Object: v.Object}
}

// forgetVolume gives up the lost volume of a call.
func (a *Objects) forgetVolume(w http.ResponseWriter, c *fleet.Call) error {
	if _, err := a.Decide(c.Context(), ledger.Command{ForgetVolume: &ledger.ForgetVolume{Name: c.Ref, Owner: c.Volume.Owner}}); err != nil {
		return err
	}
	wire.Warn(w.Header(), "no files were deleted: the volume is listed again if it comes back on host "+c.Volume.Host)
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// refuseLost returns a refusal if the name is that of a lost volume. A cache is simply created again.
func (a *Objects) refuseLost(kind ledger.Kind, name string) error {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) error {
		if v := l.VolumeRecord(name); kind == ledger.Volume && v.Is(ledger.Lost) && !v.Cache {
			return l.ExplainLost(v, v.Owner)
		}
		return nil
	})
}

// CheckNewVolume refuses to create a volume with the name of an anonymous one while a container of the user is
// lost. The ledger does not know anonymous volumes, so the name may be that of one which is lost with it.
func (a *Objects) CheckNewVolume(name, user string) error {
	if !engine.AnonymousName.MatchString(name) {
		return nil
	}
	for _, lost := range a.Records(ledger.Lost) {
		if lost.Placement.Owner == user {
			return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("volume %s may belong to your container %s, which is missing on host %s: "+
				`%swait until the container is back, or give up both with "ddocker rm %s", which deletes no files`,
				name, lost.Placement.Name, lost.Host, a.adviseRestoreFirst(lost), ledger.Short(lost.ID()))}
		}
	}
	return nil
}

// adviseRestoreFirst returns the words with which advice about a lost container begins if that has a copy, or "".
func (a *Objects) adviseRestoreFirst(lost ledger.Record) string {
	if restore := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return l.AdviseRestore(lost.Placement) }); restore != "" {
		return "it has a backup, and " + restore + ". Otherwise "
	}
	return ""
}

// checkLostUsers refuses to remove a volume that a missing container may mount. An engine with another image store
// has its volumes but not its containers, so it takes all volumes for unused.
func (a *Objects) checkLostUsers(kind ledger.Kind, f Found) error {
	if kind != ledger.Volume {
		return nil
	}
	host, anonymous := a.Hosts.Name(f.Node), f.Object == nil && engine.AnonymousName.MatchString(f.ID)
	for _, lost := range a.Records(ledger.Lost) {
		mayHaveIt := lost.Host == host || f.Object != nil && f.Object.Filled // elsewhere as a placeholder
		if mayHaveIt && (anonymous || slices.Contains(lost.Placement.Volumes, f.ID)) {
			backup := ""
			if a.adviseRestoreFirst(lost) != "" { // the container may be another user's, so it is not named
				backup = `it has a backup, see "ddocker backup". Otherwise `
			}
			return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
				`the volume may be in use by a container that is missing on host %s: %swait until the container is back, or remove the container first: see "ddocker ps -a"`, lost.Host, backup)}
		}
	}
	return nil
}

// lacksContainers reports whether containers of the host are lost.
func (a *Objects) lacksContainers(host fleet.Host) bool {
	return slices.ContainsFunc(a.Records(ledger.Lost), func(lost ledger.Record) bool { return lost.Host == host.Name })
}

// lostVolumeRows returns the rows of the lost volumes that the caller sees and asks for, and a warning for each of their hosts.
func (a *Objects) lostVolumeRows(c *fleet.Call, owners wire.OwnerFilter) (rows []wire.Row, warnings []string, err error) {
	f, err := wire.ParseFilters(c.URL.Query().Get("filters"))
	if err != nil {
		return nil, nil, wire.Invalid("invalid filter: %s", err)
	}
	sees, names := a.Visibility(c), a.CallVolumes(c)
	for _, lost := range ledger.See(a.Cfg.Log, (*ledger.Ledger).LostVolumes) {
		r := rowOf(lost.Object)
		// As one in use, it is not removed by scripts that remove all dangling volumes.
		is := wire.Facts{ID: lost.Object.ID, Name: lost.Object.Name, Used: true}
		json.Unmarshal(r["Labels"], &is.Labels) // cannot fail: rowOf wrote them
		json.Unmarshal(r["Driver"], &is.Driver)
		isSeen := sees(lost.Object.Owner) && !c.IsForeignToCompose(lost.Object.Owner)
		if !isSeen || !owners.Matches(lost.Object.Owner) || !f.MayMatch(&is) {
			continue
		}
		r["Labels"] = wire.Raw(wire.WithOwner(is.Labels, lost.Object.Owner))
		if !a.showsRow(c, lost.Object, r) {
			continue
		}
		facts := a.factsOf(lost.Object)
		facts.Node, facts.Lost = lost.Host, true
		r["Ddocker"] = wire.Raw(facts)
		names.InVolume(r)
		rows, warnings = append(rows, r), append(warnings, "volumes of host "+lost.Host+" are listed, but are missing")
	}
	return rows, slices.Compact(slices.Sorted(slices.Values(warnings))), nil
}

// noticeTimeout is how long a host may take to report that its engine lacks a volume.
const noticeTimeout = 10 * time.Second

// findToCreate finds a volume that a create names. If its engine lacks it, findToCreate waits until the
// host has reported whether it was removed or is lost: the engine would create an empty one.
func (a *Objects) findToCreate(ctx context.Context, name string) (Found, error) {
	f, err := a.FindObject(ctx, ledger.Volume, name)
	if err != nil || f.Object == nil {
		return f, err
	}
	if err := a.checkAnswers(ctx, ledger.Volume, name, f.Node); err != nil {
		return f, err
	}
	if _, made := f.Object.Instance(f.Node); !made || f.Object.Cache {
		return f, nil
	}
	answer, err := a.Request(ctx, wire.Get, f.Node, pathOf(ledger.Volume, name), nil, nil)
	if err != nil || answer.Status != http.StatusNotFound {
		return f, err
	}
	wait, cancel := context.WithTimeout(ctx, noticeTimeout)
	defer cancel()
	for {
		var now *ledger.Object
		var index uint64
		a.Cfg.Log.View(func(l *ledger.Ledger) { now, index = l.Object(ledger.Volume, name), l.Index() })
		if now == nil || !slices.Equal(now.On, f.Object.On) {
			return a.findObject(ctx, ledger.Volume, name)
		}
		if a.Cfg.Log.Wait(wait, index+1) != nil {
			return f, &wire.StatusError{Status: http.StatusServiceUnavailable, Message: fmt.Sprintf("volume %s is missing on host %s: try again in a moment", name, a.Hosts.Name(f.Node))}
		}
	}
}
