package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/docker/go-units"

	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/files"
)

const (
	// measurePatience is how long a volume is measured by default. Docker's Python SDK gives a whole create 60 s.
	measurePatience = 20 * time.Second
	// lookPatience bounds a question about a volume or a disk that reads no files.
	lookPatience = 5 * time.Second
)

// Stay says why a volume does not move now.
type Stay uint8

// The reasons, in the order in which they are looked for.
const (
	StayNone        Stay = iota // it may move
	StayMissing                 // the ledger does not have it
	StayUnsupported             // a cache, a plugin's volume, a mount, or its engine's files cannot be reached
	StayOff                     // the setting volume_follow is off
	StayForeign                 // it does not belong to the container's owner
	StayUnreachable             // its host does not answer, or could not examine it
	StayKept                    // see [ledger.Ledger.IsKeptBy]
	StayPinned                  // see [Verdict.Pin]
	StayRunning                 // a running container mounts it
	StayTooLarge                // it exceeds [VolumeAsk.Limit]
	StayUnmeasured              // it could not be measured in time
	StayNoSpace                 // the host of its container cannot take it: see [Fleet.FindUnfitVolume]
)

// VolumeAsk is the question whether a volume may move.
type VolumeAsk struct {
	Name string
	// To, For and With are as in [ledger.Ledger.FindPin]. Without For, a user or a drain asks: the caller checks the rights.
	To   string
	For  *ledger.Placement
	With []*ledger.Placement
	// Limit is in bytes. 0 admits any size, and with less the volume is not measured.
	Limit int64
	// Patience bounds the measuring; 0 means the default.
	Patience time.Duration
}

// Verdict is the answer to a [VolumeAsk].
type Verdict struct {
	Volume *ledger.Object
	Stay   Stay
	Pin    *ledger.Pin
	// Size is a lower bound with StayTooLarge, and zero if the volume was not measured.
	Size files.Size
	// Running has the IDs of the running containers that mount the volume.
	Running []string
	// Why is Stay in words. It names no container, and has the cluster's name of the volume.
	Why string
}

// MayFollowLater reports whether the volume may follow a container that can wait for it.
func (v Verdict) MayFollowLater() bool {
	switch v.Stay {
	case StayPinned:
		return v.Pin.Kind != ledger.PinOutside
	case StayNoSpace: // the queue does not wait for disk space
		return false
	}
	return v.Stay == StayNone || v.Stay >= StayRunning
}

func (v Verdict) stays(stay Stay, format string, args ...any) Verdict {
	v.Stay, v.Why = stay, fmt.Sprintf(format, args...)
	return v
}

// JudgeVolumes is [Fleet.JudgeVolume] for several volumes at the same time.
func (a *Fleet) JudgeVolumes(ctx context.Context, names []string, ask VolumeAsk) []Verdict {
	verdicts := make([]Verdict, len(names))
	var asking sync.WaitGroup
	for i, name := range names {
		one := ask
		one.Name = name
		asking.Go(func() { verdicts[i] = a.JudgeVolume(ctx, one) })
	}
	asking.Wait()
	return verdicts
}

// JudgeVolume says whether a volume may move now, and how large it is. It asks the ledger, and then the volume's host.
func (a *Fleet) JudgeVolume(ctx context.Context, ask VolumeAsk) Verdict {
	judge := func(l *ledger.Ledger) Verdict { return judgeByLedger(l, ask) }
	v := ledger.See(a.Cfg.Log, judge)
	for asked := ""; v.Pin != nil && v.Pin.Kind == ledger.PinUser && v.Pin.Placement.ID != asked; v = ledger.See(a.Cfg.Log, judge) {
		asked = v.Pin.Placement.ID
		a.freePlace(ctx, v.Pin.Placement, ask.For)
	}
	if v.Stay != StayNone && v.Stay != StayPinned {
		return v
	}
	name, host := ask.Name, a.Hosts.Name(v.Volume.Home)
	if !a.Hosts.Answers(v.Volume.Home) {
		return v.stays(StayUnreachable, "volume %s is on host %s, which does not answer", name, host)
	}
	limit := ask.Limit
	if v.Stay == StayPinned {
		limit = -1 // its kind still decides whether waiting helps
	}
	facts, err := a.examine(ctx, v.Volume, limit, cmp.Or(ask.Patience, measurePatience))
	isSlow := errors.Is(err, context.DeadlineExceeded) && limit >= 0
	if isSlow {
		facts, err = a.examine(ctx, v.Volume, -1, lookPatience)
	}
	if err == nil {
		v.Size, v.Size.Remap = facts.Size, &facts.Remap
	}
	isKept := false
	for _, c := range facts.Users {
		isKept = isKept || ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsKeptBy(v.Volume, c.ID) })
		if c.Running {
			v.Running = append(v.Running, c.ID)
		}
	}
	switch {
	case errors.Is(err, files.ErrUnsupported):
		return v.stays(StayUnsupported, "volume %s cannot leave host %s (%v)", name, host, err)
	case v.Stay == StayPinned:
		return v // the create that pins it may not have made it yet
	case err != nil:
		return v.stays(StayUnreachable, "host %s could not examine volume %s (%v)", host, name, err)
	case facts.IsPlaceholder:
		return v.stays(StayUnreachable, "host %s does not have the files of volume %s at the moment", host, name)
	case facts.HasMounts:
		return v.stays(StayUnsupported, "host %s has mounted a file system inside volume %s", host, name)
	case isKept:
		return v.stays(StayKept, `volume %s stays on host %s until the containers that mount it are recreated through the cluster (an admin sees them all with "ddocker ps -a --filter volume=%[2]s/%[1]s")`, name, host)
	case len(v.Running) > 0:
		return v.stays(StayRunning, "volume %s is in use on host %s", name, host)
	case facts.TooLarge:
		return v.stays(StayTooLarge, "volume %s has at least %s, and the setting volume_follow allows %s",
			name, units.HumanSize(float64(max(v.Size.Bytes(), limit))), units.HumanSize(float64(limit)))
	case isSlow:
		return v.stays(StayUnmeasured, "volume %s has too many files to be measured in time", name)
	}
	return v
}

func judgeByLedger(l *ledger.Ledger, ask VolumeAsk) Verdict {
	o := l.Object(ledger.Volume, ask.Name)
	v := Verdict{Volume: o}
	switch {
	case o == nil:
		return v.stays(StayMissing, "volume %s is not a volume of the cluster", ask.Name)
	case o.Cache:
		return v.stays(StayUnsupported, "%s", l.ExplainPin(o, &ledger.Pin{Kind: ledger.PinCache}))
	case o.Backing() != ledger.BackingDisk:
		return v.stays(StayUnsupported, "volume %s belongs to a plugin or mounts other storage", o.Name)
	case ask.For != nil && l.Settings().FollowLimit() == 0:
		return v.stays(StayOff, "volume %s moves only on request, because the setting volume_follow is off", o.Name)
	case ask.For != nil && o.Owner != ask.For.Owner:
		return v.stays(StayForeign, "volume %s follows only the containers of its owner", o.Name)
	}
	if v.Pin = l.FindPin(o, ask.To, ask.For, ask.With...); v.Pin != nil {
		return v.stays(StayPinned, "%s", l.ExplainPin(o, v.Pin))
	}
	return v
}

type dryRunKey struct{}

// AsDryRun returns a context in which no container loses its place because a volume is judged.
func AsDryRun(ctx context.Context) context.Context { return context.WithValue(ctx, dryRunKey{}, true) }

// freePlace makes a container give its place back that has ended a moment ago, or whose first start has not come. Asker may be nil.
func (a *Fleet) freePlace(ctx context.Context, p, asker *ledger.Placement) {
	if !ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.MayRest(p) }) || !a.Hosts.Answers(p.Node) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lookPatience)
	defer cancel()
	query := url.Values{}
	if ctx.Value(dryRunKey{}) == nil && !asker.SharesProjectWith(p) { // compose starts it later
		query.Set(local.QueryUnstarted, p.ID)
	}
	a.Hosts.Do(ctx, wire.Post, p.Node, local.PathFree, query) // after an error, the place is freed later
	a.Cfg.Log.Read(ctx)
}

// examine returns [context.DeadlineExceeded] if the volume's host takes longer than patience.
func (a *Fleet) examine(ctx context.Context, o *ledger.Object, limit int64, patience time.Duration) (files.VolumeFacts, error) {
	if limit < 0 {
		patience = lookPatience
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	facts, err := a.Cfg.Files.ExamineVolume(ctx, o.Home, o.Name, limit)
	if err != nil {
		err = cmp.Or(ctx.Err(), err)
	}
	return facts, err
}

// FindHostsWithoutSpace says which of the nodes cannot take those of the volumes that they lack, and why.
func (a *Fleet) FindHostsWithoutSpace(ctx context.Context, nodes []string, volumes []Verdict) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, lookPatience)
	defer cancel()
	excluded := map[string]string{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, node := range nodes {
		size, names := SumTravel(volumes, node)
		if len(names) == 0 || !a.Hosts.Answers(node) {
			continue
		}
		asking.Go(func() {
			if err := a.Cfg.Files.CheckSpaceOn(ctx, node, size); err != nil {
				mu.Lock()
				defer mu.Unlock()
				excluded[node] = fmt.Sprintf("it cannot take volume %s (%s)", strings.Join(names, ", "), strings.TrimPrefix(err.Error(), a.Hosts.Name(node)+": "))
			}
		})
	}
	asking.Wait()
	return excluded
}

// SumTravel returns the size and the names of those volumes that would have to be copied to the node.
func SumTravel(volumes []Verdict, node string) (size files.Size, names []string) {
	for _, v := range volumes {
		if o := v.Volume; o.Home != node && o.Destination() != node {
			size.Volumes, size.Files = size.Volumes+v.Size.Volumes, size.Files+v.Size.Files
			size.Remap, names = cmp.Or(size.Remap, v.Size.Remap), append(names, o.Name)
		}
	}
	return size, names
}
