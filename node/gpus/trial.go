package gpus

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/machine/engine/cdi"
	"ddocker/machine/gpu"
	"ddocker/node/host"
)

// A host that cannot give GPUs would stay the emptiest, and so get every container that wants one. A failed
// start proves nothing, whatever its words, because most are mistakes of users. Only trial containers do.

// trial is what trial containers have shown of how the engine gives GPUs. It is replaced as a whole.
type trial struct {
	way engine.GPUMethod
	// refusal says why there is no way, and err why the trial itself failed.
	refusal *engine.GPURefusal
	err     string
	// refused has the engine's message for each GPU that it does not give although there is a way, by UUID.
	refused map[string]string
	// aliasFault says why containers cannot start with an alias of their GPUs.
	aliasFault string
	limits     limits
	failed     int // trials in a row that found no way or failed
}

// schedule decides when the next trial is made.
type schedule struct {
	// settled says that the way was searched in this life of the engine and of the agent.
	settled bool
	// doubted says that a start has failed, or a specification has changed, since the last trial began.
	doubted bool
	// needsRoom says that the last trial met a full disk, and so showed nothing.
	needsRoom bool
	begun     int       // how many trials have begun
	ended     time.Time // of the last one
	next      time.Time // no trial begins in the background before
}

const (
	// Pauses between trials in the background. They grow while trials fail.
	firstTrialPause = 10 * time.Second
	lastTrialPause  = 30 * time.Second
	// trialWait is how long a create or a start waits for a trial. After that, the previous result counts.
	trialWait = 20 * time.Second
	// TrialHolds is how long a trial saves the next one before a start, so that a run makes only one.
	TrialHolds = 3 * time.Second
	// AnyAge makes [Inventory.Verify] accept a trial however old it is.
	AnyAge = time.Duration(math.MaxInt64)
)

// hasResult reports whether a trial has had any outcome, even a failure.
func (t *trial) hasResult() bool { return t.way != engine.NoWay || t.refusal != nil || t.err != "" }

// mayChange reports whether the trial has found a fault that may be repaired without a restart of the engine.
func (t *trial) mayChange() bool {
	return t.err != "" || t.refusal != nil && !t.refusal.Lasting || len(t.refused) > 0 || t.aliasFault != ""
}

// lackedSpace reports whether the engine has refused any part of the trial for lack of space.
func (t *trial) lackedSpace() bool {
	messages := append(slices.Collect(maps.Values(t.refused)), t.err, t.aliasFault)
	if t.refusal != nil {
		messages = append(messages, t.refusal.Said)
	}
	return slices.ContainsFunc(messages, engine.LacksSpace)
}

// tryGPUs starts a trial in the background, if there is a GPU and a trial is due. The previous
// result stays valid until the engine has answered.
func (n *Inventory) tryGPUs() {
	none := len(n.Cfg.Machine.GPUs().GPUs) == 0
	isFull := n.IsDiskFull()
	isExhausted := isFull && n.IsDiskExhausted()
	n.noticeFailure()
	n.gpus.mu.Lock()
	s := &n.gpus.schedule
	if none {
		s.next = time.Time{} // when GPUs come back, their driver may have been reloaded
	}
	due := !none && (!s.settled || s.doubted || n.gpus.trial.mayChange()) && !time.Now().Before(s.next)
	switch {
	case s.needsRoom && isExhausted:
		due = false
	case s.needsRoom && !isFull: // the GPUs return with the host
		due = !none
	}
	n.gpus.mu.Unlock()
	if due && len(n.trying) == 0 {
		n.startTrial()
	}
}

// noticeFailure makes a trial due if the start of a container has failed that may have GPUs.
func (n *Inventory) noticeFailure() {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		n.gpus.mu.Lock()
		defer n.gpus.mu.Unlock()
		for _, container := range n.Cfg.Engine.TakeFailedStarts() {
			if t, _ := l.Resolve(container); t.Placement == nil || len(t.Placement.Place().GPUs) > 0 {
				n.gpus.schedule.doubted = true
			}
		}
	})
}

// startTrial returns a channel that is closed when a trial has ended that began after this call. Calls that
// come while a trial runs share the next one.
func (n *Inventory) startTrial() <-chan struct{} {
	begun := func() int {
		n.gpus.mu.Lock()
		defer n.gpus.mu.Unlock()
		return n.gpus.schedule.begun
	}
	done, before := make(chan struct{}), begun()
	if !n.Go(func() {
		defer close(done)
		if n.trying.Acquire(n.Life) != nil {
			return
		}
		defer n.trying.Release()
		if begun() == before {
			n.runTrial()
		}
	}) {
		close(done)
	}
	return done
}

// Verify brings what is known about giving GPUs up to date, and tells the cluster about unavailable GPUs. It makes a
// trial unless the last one is younger than age, and nothing has happened since that raises a doubt.
func (n *Inventory) Verify(ctx context.Context, age time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, trialWait)
	defer cancel()
	for n.Cfg.Machine.GPUs().Fault == gpu.FaultNotRead && clock.Sleep(ctx, 100*time.Millisecond) {
	}
	n.CheckSpecification(ctx)
	n.noticeFailure()
	n.gpus.mu.Lock()
	s := n.gpus.schedule
	n.gpus.mu.Unlock()
	if len(n.Cfg.Machine.GPUs().GPUs) > 0 && (!s.settled || s.doubted || len(n.trying) > 0 || time.Since(s.ended) >= age) {
		select {
		case <-n.startTrial():
		case <-ctx.Done():
		}
	}
	n.Report(ctx)
}

// runTrial makes a trial, and records the outcome. The caller must hold n.trying.
func (n *Inventory) runTrial() {
	n.gpus.mu.Lock()
	s := &n.gpus.schedule
	settled := s.settled
	n.gpus.mu.Unlock()
	silent := n.Cfg.Engine.Ping(n.Life)
	if silent == nil && !settled {
		_, silent = n.Cfg.Engine.Capacity(n.Life) // it may read other directories since its restart
	}
	n.CheckSpecification(n.Life)
	n.noticeFailure()
	n.gpus.mu.Lock()
	before, was := n.gpus.trial, *s
	s.begun, s.settled, s.doubted = s.begun+1, true, false // RepeatTrial resets settled if the engine is lost meanwhile
	n.gpus.mu.Unlock()
	now := before
	if silent != nil {
		n.Log.Debug("GPU test waits for the Docker Engine", "err", silent)
	} else {
		now = n.makeTrial(before, was.settled, was.doubted)
	}
	needsRoom := now.lackedSpace() && n.ConfirmFullDisk(n.Life)
	if needsRoom {
		now = before
	}
	n.gpus.mu.Lock()
	n.gpus.trial, s.ended, s.needsRoom = now, time.Now(), needsRoom
	if s.settled {
		s.next = s.ended.Add(min(firstTrialPause*time.Duration(max(now.failed, 1)), lastTrialPause))
	}
	if silent != nil || now.err != "" || needsRoom {
		s.settled, s.doubted = s.settled && was.settled, true
	}
	n.gpus.mu.Unlock()
	if n.logChange(before, now) || !slices.Equal(before.limits.enforced, now.limits.enforced) {
		n.Go(func() { n.Report(n.Life) })
		n.Kick()
	}
}

// makeTrial returns what trial containers show now. Settled says that the previous way may be tried first, and
// doubted is that of the schedule.
func (n *Inventory) makeTrial(before trial, settled, doubted bool) trial {
	way, refused := before.way, map[string]string{}
	var err error
	works := false
	if way == engine.ByRuntime && len(n.gpusToTry(engine.ByCDI)) < len(n.gpusToTry(way)) {
		settled = false // the runtime's mode matters now, and may change at any time
	}
	if uuids := n.gpusToTry(way); settled && way != engine.NoWay && len(uuids) > 0 {
		var said string
		said, err = n.Cfg.Engine.TryGPUs(n.Life, way, uuids)
		works = said == ""
	}
	if err == nil && !works {
		if way, err = n.findWay(before.failed); err == nil {
			refused, err = n.findRefused(way)
		}
	}
	aliasFault := ""
	if uuids := slices.DeleteFunc(n.gpusToTry(engine.ByAlias), func(uuid string) bool { return refused[uuid] != "" }); err == nil && len(uuids) > 0 {
		aliasFault, err = n.Cfg.Engine.TryAlias(n.Life, cdi.Alias{GPUs: uuids[:1]}, n.Driver())
	}
	var limited limits
	if err == nil && aliasFault == "" {
		limited, err = n.tryLimits(before.limits, doubted || !settled)
	}
	if refusal, ok := errors.AsType[*engine.GPURefusal](err); ok {
		if refusal.Said = host.ShortenFault(refusal.Said); before.refusal != nil && host.SameFault(refusal.Said, before.refusal.Said) {
			refusal.Said = before.refusal.Said // the log gets no new entry
		}
		return trial{refusal: refusal, failed: before.failed + 1}
	}
	if err != nil {
		now := before
		if now.failed++; way != engine.NoWay {
			now.way, now.refusal = way, nil
		}
		now.err = keepWords(before.err, err.Error())
		return now
	}
	for uuid, said := range refused {
		refused[uuid] = keepWords(before.refused[uuid], said)
	}
	return trial{way: way, refused: refused, aliasFault: keepWords(before.aliasFault, aliasFault), limits: limited}
}

// keepWords returns an engine's message as one line. If it says the same as the previous one, it returns that.
func keepWords(previous, said string) string {
	if said = host.ShortenFault(said); host.SameFault(said, previous) {
		return previous
	}
	return said
}

// gpusToTry returns the GPUs against which nothing is known that a trial of this way could add to.
func (n *Inventory) gpusToTry(way engine.GPUMethod) (uuids []string) {
	state := n.Cfg.Machine.GPUs()
	n.gpus.mu.Lock()
	defer n.gpus.mu.Unlock()
	for _, g := range state.GPUs {
		if g.Unavailable == "" && (!way.ReadsCDI() || n.gpus.spec.faults[g.UUID] == nil) && !slices.Contains(uuids, g.UUID) {
			uuids = append(uuids, g.UUID)
		}
	}
	return uuids
}

// findWay searches the way in which the engine gives GPUs. A refusal counts when it has come twice. Each time
// another GPU is tried, because one may be defective. Failed is the number of earlier failures.
func (n *Inventory) findWay(failed int) (way engine.GPUMethod, err error) {
	uuids := n.gpusToTry(engine.ByCDI)
	if len(uuids) == 0 {
		for _, g := range n.Cfg.Machine.GPUs().GPUs {
			uuids = append(uuids, g.UUID)
		}
	}
	if len(uuids) == 0 {
		return engine.NoWay, errors.New("the driver shows no GPU")
	}
	for try := range 2 {
		way, err = n.Cfg.Engine.GPUs(n.Life, uuids[(2*failed+try)%len(uuids)])
		if refusal, ok := errors.AsType[*engine.GPURefusal](err); !ok || refusal.Lasting {
			break
		}
	}
	return way, err
}

// findRefused returns the engine's message for each GPU that it does not give in this way.
func (n *Inventory) findRefused(way engine.GPUMethod) (map[string]string, error) {
	refused, uuids := map[string]string{}, n.gpusToTry(way)
	if len(uuids) < 2 {
		return refused, nil
	}
	if said, err := n.Cfg.Engine.TryGPUs(n.Life, way, uuids); said == "" {
		return refused, err
	}
	for _, uuid := range uuids {
		said, err := n.Cfg.Engine.TryGPUs(n.Life, way, []string{uuid})
		if err != nil {
			return nil, err
		}
		if said != "" {
			refused[uuid] = said
		}
	}
	return refused, nil
}

// logChange logs a new outcome of a trial, and reports whether it is new.
func (n *Inventory) logChange(before, now trial) bool {
	switch {
	case now.err != "":
		if now.err != before.err {
			n.Log.Warn("could not test how the Docker Engine gives GPUs to containers", "err", now.err)
		}
	case now.refusal != nil:
		if before.refusal != nil && *before.refusal == *now.refusal {
			return false
		}
		n.Log.Warn("the GPUs of this host are not offered: its Docker Engine does not give them to containers", "why", now.refusal.Said)
	case len(now.refused) > 0 && !maps.Equal(now.refused, before.refused):
		n.Log.Warn("some GPUs are not offered: the Docker Engine does not give them to containers", "gpus", strings.Join(slices.Sorted(maps.Keys(now.refused)), ","))
	case now.aliasFault != "" && now.aliasFault != before.aliasFault:
		n.Log.Warn("CDI does not work: a container is recreated when it gets other GPUs", "why", now.aliasFault)
	default:
		return now.way != before.way || now.err != before.err || now.aliasFault != before.aliasFault || !maps.Equal(now.refused, before.refused)
	}
	return true
}

// LateTrial is how long an engine may still work on a trial whose end the agent did not see,
// usually one from an earlier life of the agent.
const LateTrial = 2 * time.Minute

// sweepEvery is the longest time between two sweeps. It bounds the life of what a trial has left unnoticed.
const sweepEvery = time.Hour

// SweepTrials removes what trials have left, until ctx ends. It does so just after the agent's start, LateTrial later, and as
// long after each trial that could not clean up.
func (n *Inventory) SweepTrials(ctx context.Context) {
	// Every crash leaves the image that trials keep, so an agent that crashes often would pile them up.
	if clock.Sleep(ctx, time.Second) {
		n.sweepOnce(ctx)
	}

	for clock.Sleep(ctx, LateTrial) {
		if !n.sweepOnce(ctx) {
			continue
		}

		select {
		case <-n.Cfg.Engine.Leftovers():
		case <-time.After(sweepEvery):
		case <-ctx.Done():
		}
	}
}

func (n *Inventory) sweepOnce(ctx context.Context) (isClean bool) {
	if n.trying.Acquire(ctx) != nil {
		return false
	}
	defer n.trying.Release()

	err := n.Cfg.Engine.SweepTrials(ctx)
	if err != nil {
		n.Log.Debug("leftovers of a GPU test not removed yet", "err", err)
	}
	return err == nil
}

// RepeatTrial makes a trial due. It is called when the engine may have restarted, possibly with
// another container toolkit.
func (n *Inventory) RepeatTrial() {
	n.gpus.mu.Lock()
	defer n.gpus.mu.Unlock()
	n.gpus.schedule.settled, n.gpus.schedule.next = false, time.Time{}
	n.gpus.plain = false
}

// Access returns how this host gives GPUs to containers, and whether GPUs must be hidden from
// containers without a grant. That is so unless it is certain that there are none. It is also so if
// the engine has a runtime of NVIDIA's, which gives out even GPUs that the driver does not show
// yet.
func (n *Inventory) Access(registered int) (way engine.GPUMethod, hide bool) {
	state := n.Cfg.Machine.GPUs()
	n.gpus.mu.Lock()
	defer n.gpus.mu.Unlock()
	return n.gpus.trial.way, registered+len(state.GPUs) > 0 || !state.Known || !n.gpus.plain
}

// AliasFault returns why the last trial with an alias of a GPU failed, or "".
func (n *Inventory) AliasFault() string {
	n.gpus.mu.Lock()
	defer n.gpus.mu.Unlock()
	return n.gpus.trial.aliasFault
}

// SetNoRuntime records whether the engine has no runtime that gives GPUs to containers.
func (n *Inventory) SetNoRuntime(plain bool) {
	n.gpus.mu.Lock()
	defer n.gpus.mu.Unlock()
	n.gpus.plain = plain
}
