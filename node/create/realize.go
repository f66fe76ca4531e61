package create

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/node/gpus"
	"ddocker/node/host"
	"ddocker/sched"
)

// Realize creates the container of a placement on this node. Index is the placement's log index.
// Body is that of Docker's create, in the given API version ("" for the engine's own) and for the
// given platform, if any. Realize writes what the ledger granted into it.
//
// When Realize returns status 201, the container exists and the ledger knows it. If the engine
// refuses, the placement is released before Realize returns. A *ledger.Refusal with the code Busy
// means that another place may be found. The work continues if ctx ends, and a later call for the
// same placement gets its outcome.
func (n *Creator) Realize(ctx context.Context, placement string, index uint64, version string, body []byte, platform ...string) (status int, reply []byte, err error) {
	return n.CreateOnce(ctx, placement, func() (int, []byte, error) {
		status, reply, err := n.realize(placement, index, version, body, true, platform...)
		if errors.Is(err, errImageChanged) {
			return n.realize(placement, index, version, body, false, platform...)
		}
		return status, reply, err
	})
}

// CreateOnce runs do for a placement. Simultaneous calls share one run. The reservation's grace
// starts again at its end, because the container may have appeared since the engine was last asked.
func (n *Creator) CreateOnce(ctx context.Context, placement string, do func() (int, []byte, error)) (status int, reply []byte, err error) {
	return n.Share(ctx, n.Creating, placement, do, func() { delete(n.seen, placement) })
}

// errImageChanged means that the engine's last list of images was out of date. No container exists, and
// the reservation is kept.
var errImageChanged = errors.New("the image has changed")

// realize is one try of Realize. With listed it may rely on the engine's last list of images.
func (n *Creator) realize(id string, index uint64, version string, body []byte, listed bool, platform ...string) (status int, reply []byte, err error) {
	n.Cfg.Crash.At(crash.CreateBegun)
	given, err := n.await(id, index)
	if err != nil {
		return 0, nil, fmt.Errorf("wait for the reservation: %w", err)
	}
	p, _, _ := n.Granted(id)
	if p != nil && p.Node == n.Cfg.ID && p.Container != "" { // made by an earlier try
		reply, err := json.Marshal(map[string]any{"Id": p.Container, "Warnings": []string{}})
		return host.StatusCreated, reply, err
	}
	if given && p != nil && p.Node == n.Cfg.ID {
		return 0, nil, n.ReleaseBusy(id, "the reservation was given up before the container was created")
	}
	c, err := n.PrepareCreate(id, body, listed)
	if err != nil {
		return 0, nil, err
	}
	status, reply, err = n.create(c.p, version, c.Body, c.listed, platform...)
	if status == host.StatusCreated {
		n.FollowPins(c)
		reply = n.warnOfShare(reply, c, body)
	}
	if status == host.StatusCreated && c.unreached != nil {
		reply = addWarning(reply, c.unreached.Error())
	}
	return status, reply, err
}

// ReadyCreate is a create for which this engine has everything.
type ReadyCreate struct {
	p         *ledger.Placement
	Body      []byte       // with the grant
	shared    sched.CPUSet // as from granted, when the body was written
	listed    bool         // it relies on the engine's last list of images
	enforced  bool         // as in GPUAccess
	unreached error        // of a container that runs although its networks do not reach their other hosts
}

// FollowPins moves a new container if cores were pinned or freed during its create, by a call that could not move it yet.
func (n *Creator) FollowPins(c *ReadyCreate) {
	if _, now, _ := n.Granted(c.p.ID); c.p.Grant.IsUnpinned() && !now.Equal(c.shared) {
		if err := n.MovePinned(n.Life); err != nil {
			n.Log.Warn("container still runs on cores that are pinned to others", "container", c.p.Name, "err", err)
			n.Kick()
		}
	}
}

// PrepareCreate brings the images, networks and volumes of a placement to this engine, and checks its grant. After most
// errors the placement is released.
func (n *Creator) PrepareCreate(id string, body []byte, listed bool) (*ReadyCreate, error) {
	p, _, _ := n.Granted(id)
	image := ""
	var unreached, err error
	if p != nil && p.Node == n.Cfg.ID {
		if listed = listed && n.Images.SeemsProvided(p); !listed {
			image, err = n.Images.Provide(p)
		}
		if err == nil {
			body, err = n.ProvideMounted(p, body)
		}
		if err == nil {
			err = n.Objects.CheckVolumes(p)
		}
		if err != nil {
			return nil, err
		}
		if err := n.Objects.Prepare(p); err != nil {
			if refusal := ledger.RefusalIn(err); engine.LacksSpace(err.Error()) || refusal != nil && refusal.Code == ledger.Busy {
				return nil, n.ReleaseBusy(id, "%v", err)
			}
			n.Release(id)
			return nil, err
		}
		if p.Gang() == nil { // a gang learns it before its start, and fails with the remedy
			unreached = n.Networks.Join(n.Life, id)
		}
		if unreached != nil && !p.Apart {
			return nil, n.ReleaseBusy(id, "%v", unreached)
		}
	}
	p, shared, devices := n.Granted(id) // again: fetching the image may have taken long
	if p == nil || p.Node != n.Cfg.ID {
		return nil, host.Busy("the reservation was released before the container was created")
	}
	if body, err = n.followRestore(p, body); err != nil {
		return nil, n.ReleaseBusy(id, "%v", err)
	}
	if err := n.prepare(p); err != nil {
		return nil, err
	}
	as := *p // a container that waits is made with what it may get
	as.Grant = *p.Place()
	gpus := n.GpuMeans(&as, cmp.Or(image, p.Image), body, devices)
	full, err := n.CompleteBody(body, &as, shared, gpus, image)
	if engine.IsUnanswered(err) {
		return nil, n.ReleaseBusy(id, "%s is %s: %v", n.Cfg.Name, ledger.EngineSilent, err)
	} else if err != nil {
		n.Release(id)
		return nil, &ledger.Refusal{Code: ledger.Invalid, Message: err.Error()}
	}
	return &ReadyCreate{p, full, shared, listed, gpus.Enforced, unreached}, nil
}

// await returns when this replica has the reservation. Given reports whether this node is about to
// release it because it has no container. In that case, the replica also has everything that was
// decided in the meantime.
func (n *Creator) await(id string, index uint64) (given bool, err error) {
	n.Mu.Lock()
	given = n.GivingUp[id]
	n.Mu.Unlock()
	ctx, cancel := context.WithTimeout(n.Life, host.ProposeTimeout)
	defer cancel()
	if given {
		return true, n.Cfg.Log.Read(ctx)
	}
	return false, n.Cfg.Log.Wait(ctx, index)
}

// Granted returns the placement, or nil; the cores for containers that have none of their own, or
// none if they may use all; and how many GPUs this host has registered.
func (n *Creator) Granted(id string) (p *ledger.Placement, shared sched.CPUSet, devices int) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		h := l.Host(n.Cfg.ID)
		if h == nil {
			return
		}
		p, devices = l.Placement(id), len(h.GPUs)
		if shared = h.Shared(); shared.Equal(h.Cores) {
			shared = sched.CPUSet{} // nothing is pinned, so there is nothing to avoid
		}
	})
	return p, shared, devices
}

// prepare checks that what was granted is really free on this host, and that the engine can enforce
// it. It moves other containers off the granted cores.
func (n *Creator) prepare(p *ledger.Placement) error {
	if taken := n.Ports.BusyPorts(p); taken != "" {
		why := n.ReleaseBusy(p.ID, "port %s of %s is in use by a process of the host", taken, n.Cfg.Name)
		n.Ports.ReportPorts()
		return why
	}
	if why := n.Unenforced(&p.Grant); why != "" {
		return n.ReleaseBusy(p.ID, "%s: %s", n.Cfg.Name, why)
	}
	n.GPUs.AwaitMemory(n.Life, p.Grant.GPUs)
	switch isUsable := n.GPUs.Unusable(p.Grant.GPUs) == nil; {
	case len(p.Grant.GPUs) > 0 && isUsable && !p.Dispatched(): // see CheckSupply
		age := time.Duration(0) // the client can still be given another host
		if p.Patient {
			age = gpus.TrialHolds // scripts queue many in a row, and the free GPUs would idle through a trial for each
		}
		n.GPUs.Verify(n.Life, age)
	case !isUsable && p.Dispatched(): // the first trial may be under way, and a refusal would exclude this host for a minute
		n.GPUs.Verify(n.Life, gpus.AnyAge)
	}
	if why := n.GPUs.Unusable(p.Grant.GPUs); why != nil {
		err := n.ReleaseWith(p.ID, ledger.Refuse(ledger.Busy, why))
		n.GPUs.Report(n.Life)
		return err
	}
	if p.Grant.IsUnpinned() {
		return nil
	}
	if err := n.MovePinned(n.Life); err != nil {
		n.Release(p.ID)
		return fmt.Errorf("free cores %s of %s: %w", p.Grant.Cores, n.Cfg.Name, err)
	}
	return nil
}

// create asks the engine for the container, and records the answer in the ledger before it returns.
// If the engine does not answer, the reservation stays as it is, because the container may still
// appear. Reconcile settles that.
func (n *Creator) create(p *ledger.Placement, version string, body []byte, listed bool, platform ...string) (status int, reply []byte, err error) {
	n.AwaitFreeName(p)
	done, err := n.LendForCreate(p, body)
	if err != nil {
		return 0, nil, n.ReleaseBusy(p.ID, "%v", err)
	}
	if p.AutoRemove && !p.HasQueueEntry() && n.IsDiskFull() { // see [ledger.Reserve.Maintenance]
		n.Cfg.Files.MakeRoom(n.Life)
	}
	n.Cfg.Crash.At(crash.CreateMaking)
	status, reply, err = n.Cfg.Engine.Create(n.Life, p.Name, version, body, platform...)
	done()
	switch {
	case err != nil:
		return 0, nil, fmt.Errorf("create %s: the Docker Engine of %s did not answer: %w", p.Name, n.Cfg.Name, err)
	case status == host.StatusCreated:
		var made struct{ ID string }
		if err := json.Unmarshal(reply, &made); err != nil {
			return 0, nil, fmt.Errorf("create %s: read the engine's reply: %w", p.Name, err)
		}
		n.Cfg.Crash.At(crash.CreateMade)
		n.Objects.NoteVolumes(p)
		err := n.Confirm(p, made.ID)
		n.Cfg.Crash.At(crash.CreateConfirmed)
		return status, warnOfSlices(reply, &p.Grant), err
	case status == host.StatusNotFound && listed:
		return 0, nil, errImageChanged
	case status >= host.StatusFailed && !n.Withdraw(p):
		return status, reply, nil
	}
	n.Cfg.Crash.At(crash.CreateRefused)
	n.Objects.NoteLeftVolumes(p)
	var refused struct{ Message string }
	if json.Unmarshal(reply, &refused) == nil && engine.LacksSpace(refused.Message) {
		if n.ConfirmFullDisk(n.Life) { // the next try then chooses another host
			refused.Message = `its disk is full (see "ddocker system df -v"): ` + refused.Message
		}
		status, reply, err = 0, nil, n.ReleaseBusy(p.ID, "host %s: %s", n.Cfg.Name, refused.Message)
	} else {
		n.Release(p.ID)
	}
	n.Cfg.Crash.At(crash.CreateReleased)
	return status, reply, err
}

// Confirm records the new container and its image in the ledger. Without a quorum, the reservation
// keeps the container's place, and Reconcile confirms it later.
//
// confirm removes the container if its placement was released in the meantime, or if it was created
// from another image that got the name in the meantime. No client has heard of it yet.
func (n *Creator) Confirm(p *ledger.Placement, container string) error {
	ctx, cancel := context.WithTimeout(n.Life, host.ProposeTimeout)
	defer cancel()
	from := n.madeFrom(ctx, container)
	if from != "" && p.ImageID != "" && from != p.ImageID {
		n.Images.Changed()
		// If the container cannot be removed, Reconcile does it, because the placement expires.
		if err := errors.Join(n.Cfg.Engine.Remove(ctx, container, false, true), n.Abandon(ctx, p.ID)); err != nil {
			n.Kick()
			return fmt.Errorf("container %s on %s was created from another image and is not removed yet: %w", p.Name, n.Cfg.Name, err)
		}
		return host.Busy("the name %s was given to another image on %s while the container was created", p.Image, n.Cfg.Name)
	}
	err := n.proposeConfirm(ctx, ledger.Confirm{Placement: p.ID, Node: n.Cfg.ID, Container: container, ImageID: from})
	if ledger.RefusalIn(err) != nil {
		err := n.Cfg.Engine.Remove(n.Life, container, false, true)
		return errors.Join(host.Busy("the reservation was released while the container was created"), err)
	}
	if err != nil {
		n.Log.Warn("container created but not confirmed yet", "container", p.Name, "err", err)
	}
	return nil
}

// lookTimeout limits questions to the engine about a container that a client waits for.
const lookTimeout = 2 * time.Second

// madeFrom returns the ID of the image that a new container was created from. It returns "" if the
// engine does not answer at once; Reconcile then tells the ledger.
func (n *Creator) madeFrom(ctx context.Context, container string) string {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	made, err := n.Cfg.Engine.Origin(ctx, container)
	if err != nil {
		return ""
	}
	id, err := n.Images.Identify(ctx, made.Image)
	if err != nil {
		return ""
	}
	return id
}

// Withdraw removes the container that a failed create may have left behind, and reports whether
// nothing is left of it. The container was never started, and no client has heard of it.
func (n *Creator) Withdraw(p *ledger.Placement) bool {
	list, err := n.Cfg.Engine.ContainersOf(n.Life, p.ID)
	if err != nil {
		return false
	}
	for _, c := range list {
		if c.Placement == p.ID && c.Name == p.Name && !c.Running {
			n.Cfg.Crash.At(crash.CreateSpoiled)
			if n.Cfg.Engine.Remove(n.Life, c.ID, false, true) != nil {
				return false
			}
			n.Cfg.Crash.At(crash.CreateWithdrawn)
		}
	}
	return true
}

// Abandon releases a placement. The caller must be certain that its holder was never asked to
// realize it. The error is that of a log without a leader, or a *ledger.Refusal if the placement
// was realized after all.
func (n *Creator) Abandon(ctx context.Context, placement string) error {
	n.Mu.Lock()
	delete(n.Images.Fetching, placement) // its host did not fail to fetch the image
	n.Mu.Unlock()
	if _, _, err := n.Cfg.Log.Propose(ctx, ledger.Command{Release: &ledger.Release{Placement: placement, Expired: true}}); err != nil {
		return fmt.Errorf("release placement %s: %w", placement, err)
	}
	return nil
}
