package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/files"
	"ddocker/protocol"
)

// A container is left behind when one of its volumes has moved to another host. The holder fetches the volume for any start, so
// the asked node decides whether it may.

// findUnfetchable returns the verdict on the first of these volumes of a placement that is away and may not come to it now, or nil.
func (a *Fleet) findUnfetchable(ctx context.Context, p *ledger.Placement, names []string) *Verdict {
	ask, left := VolumeAsk{For: p}, []string(nil)
	var leaving *Verdict
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, o := range l.VolumesAway(p) {
			ask.To, ask.Limit = p.Node, l.Settings().FollowLimit()
			switch pin := l.FindPin(o, p.Node, p); {
			case !slices.Contains(names, o.Name), o.Destination() == p.Node:
			case o.Home != p.Node:
				left = append(left, o.Name)
			case pin != nil: // otherwise it is taken back, and nothing is copied
				leaving = &Verdict{Volume: o, Stay: StayPinned, Pin: pin, Why: l.ExplainPin(o, pin) + " to host " + l.Node(pin.Node).Name}
			}
		}
	})
	if leaving != nil && a.StateOf(ctx, p) != "running" { // otherwise the volume will stay
		return leaving
	}

	verdicts := a.JudgeVolumes(ctx, left, ask)
	if v := a.FindUnfitVolume(ctx, p.Node, verdicts); v != nil { // first, because the other reasons advise moving the volume
		return v
	}
	for _, v := range verdicts {
		isOverLimit := v.Stay == StayTooLarge || v.Stay == StayUnmeasured || v.Stay == StayOff
		if v.Stay != StayNone && !(isOverLimit && p.IsOwedVolume(v.Volume)) {
			return &v
		}
	}
	return nil
}

// FindUnfitVolume returns a verdict with [StayNoSpace] on the largest of the volumes if a node cannot take them all, or nil.
func (a *Fleet) FindUnfitVolume(ctx context.Context, node string, volumes []Verdict) *Verdict {
	coming := slices.DeleteFunc(slices.Clone(volumes), func(v Verdict) bool {
		return !v.MayFollowLater() || v.Volume.Home == node || v.Volume.Destination() == node
	})
	if len(coming) == 0 || !a.Hosts.Answers(node) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, lookPatience)
	defer cancel()
	size, names := SumTravel(coming, node)
	err := a.Cfg.Files.CheckSpaceOn(ctx, node, size)
	if !errors.Is(err, files.ErrNoSpace) && !errors.Is(err, files.ErrUnsupported) { // without an answer, the fetch decides
		return nil
	}

	host := a.Hosts.Name(node)
	largest := slices.MaxFunc(coming, func(a, b Verdict) int { return cmp.Compare(a.Size.Bytes(), b.Size.Bytes()) })
	return new(largest.stays(StayNoSpace, "host %s cannot take volume %s (%s)", host, strings.Join(names, ", "), strings.TrimPrefix(err.Error(), host+": ")))
}

// adviseMeeting says how a container that was left behind and its volume come together.
func (a *Fleet) adviseMeeting(p *ledger.Placement, v *Verdict) string {
	if v.Stay == StayUnreachable {
		advice := `see "ddocker nodes", and try again when that host is back`
		if v.Volume.Owner == p.Owner && !a.Hosts.Answers(v.Volume.Home) {
			advice += ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return l.AdviseVolumeRestore(v.Volume.Name) })
		}
		return advice
	}
	if t := v.Volume.Transfer; t != nil && t.From == p.Node && t.Stage != ledger.TransferSwitched {
		return fmt.Sprintf(`"ddocker volume move --cancel %s" keeps the volume with the container`, v.Volume.Name)
	}
	var ways []string
	if !p.Displaced {
		ways = append(ways, fmt.Sprintf(`"ddocker start --move %s" starts the container on host %s`, p.Name, a.Hosts.Name(v.Volume.Destination())))
	}
	bring := fmt.Sprintf(`"ddocker volume move %s %s" brings the volume to the container`, v.Volume.Name, a.Hosts.Name(p.Node))
	switch {
	case v.Stay == StayUnsupported, v.Stay == StayKept, v.Stay == StayPinned && (v.Pin.Kind == ledger.PinOutside || v.Pin.Kind == ledger.PinNamesake):
		ways = append(ways, fmt.Sprintf(`"ddocker cp %s:PATH ." reads the files of both`, p.Name))
	case v.Stay == StayNoSpace:
		ways = append(ways, `"ddocker system df" shows what fills the disks`)
	case v.Stay == StayPinned, v.Stay == StayRunning:
		ways = append(ways, "once the volume is idle, "+bring)
	default:
		ways = append(ways, bring)
	}
	return strings.Join(ways, ", or ")
}

// claimVolumes refuses the start of a container whose volumes may not come to it. With wait, the container joins the queue instead.
func (a *Fleet) claimVolumes(ctx context.Context, t ledger.Target, wait bool, start ledger.ClientStart) (ledger.Target, error) {
	p := t.Placement
	if p == nil || p.HasQueueEntry() || p.IsFrozen() {
		return t, nil
	}
	v := a.findUnfetchable(ctx, p, p.Volumes)
	if v == nil {
		return t, nil
	}
	if v.Stay == StayForeign { // no advice works for a container that may not use the volume
		if err := a.FindRefusal(ctx, t, ledger.OnStart); err != nil {
			return t, err
		}
	}
	if !p.Rests() {
		a.Request(ctx, wire.Post, p.Node, local.PathYield, url.Values{"container": {p.Container}}, nil) // after an error it keeps its place
		a.ReadSoon(ctx)
		p = a.Refresh(t).Placement
	}
	advice := a.adviseMeeting(p, v)
	if p.State() == ledger.StateResting && v.MayFollowLater() {
		if wait || p.Patient {
			return a.JoinQueue(ctx, p, start)
		}
		advice += fmt.Sprintf(`; "ddocker start --wait %s" waits for the volume in the queue`, p.Name)
	}
	// With this kind, "ddocker start" offers a move.
	return t, &wire.StatusError{Status: http.StatusConflict, Kind: protocol.KindUnfit, Message: fmt.Sprintf(
		"container %s cannot start on host %s without its volume: %s: %s", p.Name, a.Hosts.Name(p.Node), v.Why, advice)}
}

// checkFetch returns an error unless these volumes of a placement may come to it, for a copy into them.
func (a *Fleet) checkFetch(ctx context.Context, p *ledger.Placement, names []string) error {
	v := a.findUnfetchable(ctx, p, names)
	if v == nil {
		return nil
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
		"cannot copy into a volume of container %s on host %s: %s: %s", p.Name, a.Hosts.Name(p.Node), v.Why, a.adviseMeeting(p, v))}
}

// InError is [VolumeNames.InRefusal] also for the refusal of a host.
func (names VolumeNames) InError(err error) error {
	refused, ok := errors.AsType[*wire.StatusError](err)
	if !ok || refused.Sentence != nil {
		return names.InRefusal(err)
	}
	return &wire.StatusError{Status: refused.Status, Kind: refused.Kind, Message: names.InText(refused.Message)}
}
