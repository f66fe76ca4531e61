package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/docker/cli/opts"
	"github.com/spf13/cobra"

	"ddocker/cli/moves"
	"ddocker/protocol"
)

const (
	// moveOutage is how long the cluster may fail to answer before a command stops following a move.
	moveOutage = 5 * time.Second
	// movePause is the least time between two looks at a move that has not changed its stage.
	movePause = 100 * time.Millisecond
	// watchPause is the time between two looks at a container that its move has just started.
	watchPause = 500 * time.Millisecond
)

type moveOptions struct {
	protocol.MoveRequest
	size   sizeFlags
	cancel bool
	format answerFormat
}

// sizeFlags give a container, or its copy, other resources than it has.
type sizeFlags struct {
	cpus   opts.NanoCPUs
	memory opts.MemBytes
	gpus   []string
}

func (o *sizeFlags) add(c *cobra.Command) {
	f := c.Flags()
	f.StringArrayVar(&o.gpus, "gpus", nil, gpusUsage+". 0 or 'none' for no GPUs")
	f.Var(amountFlag{&o.cpus}, "cpus", "Number of CPUs; 0 for no limit")
	f.VarP(amountFlag{&o.memory}, "memory", "m", "Memory limit; 0 for no limit")
}

func (o *sizeFlags) read(c *cobra.Command) (size protocol.Size, err error) {
	if c.Flag("cpus").Changed {
		size.NanoCPUs = new(o.cpus.Value())
	}
	if c.Flag("memory").Changed {
		size.Memory = new(o.memory.Value())
	}
	for _, text := range o.gpus {
		requests, err := parseNewGPUs(text)
		if err != nil {
			return size, flagError(c, fmt.Errorf(`invalid argument %q for "--gpus" flag: %w`, text, err))
		}
		size.GPUs = append(size.GPUs, requests...)
	}
	return size, nil
}

func newMove(a *app) *cobra.Command {
	o := &moveOptions{}
	c := &cobra.Command{
		Use:   "move [OPTIONS] CONTAINER [HOST]",
		Short: "Move a container to another host, or resize it",
		Long: "Move a container with its files, unshared volumes, name and ports. Without a HOST, ddocker picks the best host. " +
			"A resized container stays on its host if it fits there.\n\n" +
			"A running container keeps running while most files are copied. Then it is stopped, and started on the new host. " +
			"Its programs restart, and whatever was only in memory is lost.\n\n" +
			"Ctrl-C cancels the move and leaves the container where it was. If you lose the connection, the move continues: run the command again to follow it.",
		Example:           "  ddocker move NAME HOST\n  ddocker move --gpus 1:A100 NAME\n  ddocker move --gpus 0 NAME\n  ddocker move --dry-run NAME",
		Args:              named(1, 2, 1),
		ValidArgsFunction: a.completeMove(containerNames),
		RunE: func(c *cobra.Command, args []string) error {
			if err := o.read(c, args); err != nil {
				return err
			}
			return (&mover{a: a, name: args[0], out: a.Stdout}).run(c.Context(), o.MoveRequest, o.cancel, o.format)
		},
	}
	f := c.Flags()
	o.size.add(c)
	f.StringVar(&o.Type, "type", "", "Service type (name or number), which sets cores, memory and GPUs")
	f.BoolVar(&o.Start, "start", false, "Start a stopped container after the move")
	f.BoolVar(&o.DryRun, "dry-run", false, "Only show the target host and how much would be copied")
	f.BoolVar(&o.cancel, "cancel", false, "Cancel a move in progress")
	o.format.flag(c)
	c.RegisterFlagCompletionFunc("type", a.completeNames(0, typeNames))
	return c
}

// read completes the request from the command line.
func (o *moveOptions) read(c *cobra.Command, args []string) error {
	if len(args) > 1 {
		if o.Host = args[1]; o.Host == "" {
			return usageError{c, 1, "the name of the host is empty"}
		}
	}
	size, err := o.size.read(c)
	if err != nil {
		return err
	}
	o.NanoCPUs, o.Memory, o.GPUs = size.NanoCPUs, size.Memory, size.GPUs
	if o.cancel && (o.Host != "" || o.Resizes() || o.Start || o.DryRun) {
		return usageError{c, 125, "--cancel takes only the name of the container"}
	}
	if o.format != "" && !o.DryRun {
		return usageError{c, 125, "--format needs --dry-run"}
	}
	return nil
}

// parseNewGPUs reads the GPUs that a container gets with a move.
func parseNewGPUs(text string) (list []protocol.GPURequest, err error) {
	if strings.EqualFold(text, "none") {
		text = "0"
	}
	requests, err := parseGPUs(text)
	for _, r := range requests {
		list = append(list, protocol.GPURequest{Count: r.count, Devices: r.devices, Options: r.options})
	}
	return list, err
}

// mover moves one container or volume. Its sentences go to out, its progress to standard error.
type mover struct {
	a       *app
	cluster *connection
	name    string
	out     io.Writer
	// startsNext says that the command starts the container itself after the move.
	startsNext bool
	ofVolume   bool // name is that of a volume
	wasStopped bool // when this command began its move
}

// command returns the command that moves what has the name.
func (m *mover) command() string {
	if m.ofVolume {
		return "ddocker volume move"
	}
	return "ddocker move"
}

// run connects, and does what the command line asks for.
func (m *mover) run(ctx context.Context, r protocol.MoveRequest, cancel bool, format answerFormat) (err error) {
	switch m.cluster, err = m.a.connect(); {
	case err != nil:
		return err
	case cancel:
		return m.cancel(ctx)
	case format != "":
		return m.printPlan(ctx, r, format)
	}
	return m.moveOrFollow(ctx, r)
}

func (m *mover) say(sentence string) { fmt.Fprintln(m.out, oneLine(sentence)) }

func (m *mover) path() string {
	if m.ofVolume {
		return protocol.FillPath(protocol.PathVolumeMove, m.name)
	}
	return protocol.FillPath(protocol.PathMove, m.name)
}

// look returns the container's move. It waits a moment for another stage than known, unless that is empty.
func (m *mover) look(ctx context.Context, known protocol.MoveStage) (now protocol.Move, err error) {
	query := url.Values{}
	if known != "" {
		query.Set("stage", string(known))
	}
	err = m.cluster.get(ctx, m.path(), query, &now)
	return now, m.explainOldAgent(err)
}

func (m *mover) explainOldAgent(err error) error {
	if refusalKind(err) == protocol.KindNoRoute && m.ofVolume {
		return errors.New("the agent is too old to move volumes, or is a plain Docker Engine: " + adviseUpgrade)
	}
	if refusalKind(err) == protocol.KindNoRoute {
		return errors.New("the agent is too old to move containers, or is a plain Docker Engine: " + adviseUpgrade)
	}
	return err
}

// ask sends a request for a move. Terms are those of a start.
func (m *mover) ask(ctx context.Context, r protocol.MoveRequest, terms url.Values) (plan protocol.MovePlan, err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout) // the source counts the files
	defer cancel()
	if err := checkShare(ctx, m.cluster.creator, r.GPUs, gpuOptions); err != nil {
		return plan, err
	}
	body, _ := json.Marshal(r) // it always encodes
	err = m.cluster.awaitAnswer(ctx, m.path(), terms, body, &plan)
	return plan, m.explainOldAgent(err)
}

// planRow is what a move would do, as --format sees it.
type planRow struct {
	Name, From, To, Size, Summary string
	IsNeeded, IsRunning           bool
	SizeBytes, ImageBytes, Files  int64
	Volumes, Behind, Warnings     []string `json:",omitempty"`
}

func (m *mover) printPlan(ctx context.Context, r protocol.MoveRequest, format answerFormat) error {
	p, err := m.ask(ctx, r, nil)
	if err != nil {
		return err
	}
	return format.print(m.out, planRow{
		Name: p.Name, From: p.From, To: p.To, Size: p.Size, Summary: moves.DescribePlan(&p, true)[0], IsNeeded: !p.Stays, IsRunning: p.Running,
		SizeBytes: p.Bytes, ImageBytes: p.ImageBytes, Files: p.Files, Volumes: p.Volumes, Behind: p.Behind, Warnings: p.Warnings,
	})
}

// moveOrFollow follows the move that is under way if it may be the one that is asked for. Otherwise it asks for one.
func (m *mover) moveOrFollow(ctx context.Context, r protocol.MoveRequest) error {
	now, err := m.look(ctx, "")
	if err != nil {
		return err
	}
	if !now.Stage.IsUnderWay() || r.DryRun || r.Host != "" && r.Host != now.To {
		return m.move(ctx, r)
	}
	m.say(moves.DescribeUnderWay(m.name, &now))
	m.startsNext = r.Start
	if err := m.follow(ctx, now, 0, false); err != nil {
		return err
	}
	if r.DryRun = true; r.Resizes() {
		if plan, err := m.ask(ctx, r, nil); err != nil || !plan.Stays {
			return fmt.Errorf("the earlier move did not give %s the size that you asked for: run the command again", m.name)
		}
	}
	if r.Start {
		return m.start(ctx)
	}
	return nil
}

// start starts the container where it is, and says where that is.
func (m *mover) start(ctx context.Context) error {
	if err := m.a.startOn(ctx, m.cluster, &patience{}, m.name); err != nil {
		return err
	}
	if now, err := m.look(ctx, ""); err == nil {
		m.say(moves.DescribePlace(m.name, &now))
	}
	return nil
}

// move asks for a move, and follows it to its end.
func (m *mover) move(ctx context.Context, r protocol.MoveRequest) error {
	plan, err := m.begin(ctx, r, nil)
	if err == nil {
		err = m.finish(ctx, &plan, r.DryRun)
	}
	if err == nil && plan.Stays && r.Start && !r.DryRun {
		return m.start(ctx)
	}
	return err
}

// begin is ask, but leaves no move behind after Ctrl-C.
func (m *mover) begin(ctx context.Context, r protocol.MoveRequest, terms url.Values) (protocol.MovePlan, error) {
	plan, err := m.ask(ctx, r, terms)
	if err != nil && ctx.Err() != nil && !r.DryRun {
		err = m.interrupt(ctx, false)
	}
	return plan, err
}

// finish says what the plan is, and follows its move if it has one.
func (m *mover) finish(ctx context.Context, plan *protocol.MovePlan, dry bool) error {
	for _, line := range moves.DescribePlan(plan, dry) {
		m.say(line)
	}
	for _, warning := range plan.Warnings {
		m.a.warn(oneLine(warning))
	}
	if plan.ID == 0 {
		return nil
	}
	m.wasStopped = !plan.Running
	return m.follow(ctx, protocol.Move{ID: plan.ID, Stage: protocol.MoveCopying, From: plan.From, To: plan.To}, plan.Bytes, plan.Running)
}

// follow shows the progress of a move until it has ended, and says how. Bytes are those of the plan, and ran says that the
// container has run then.
func (m *mover) follow(ctx context.Context, now protocol.Move, bytes int64, ran bool) error {
	id, to := now.ID, now.To
	bar := moves.NewProgress(raw(m.a.Stderr), isTerminal(m.a.Stderr), m.name, bytes, ran)
	bar.OfVolume = m.ofVolume
	var stopped time.Time
	for answered := time.Now(); now.Stage.IsUnderWay(); {
		asked := time.Now()
		next, err := m.look(ctx, now.Stage)
		refusal, isRefusal := errors.AsType[*apiError](err)
		switch {
		case ctx.Err() != nil:
			bar.End()
			return m.interrupt(ctx, true)
		case isRefusal && refusal.status < http.StatusInternalServerError:
			bar.End()
			return err
		case err != nil && time.Since(answered) > moveOutage:
			bar.End()
			return fmt.Errorf(`%s. The move continues without this command: "%s %s %s" follows it`, describe(err), m.command(), m.name, to)
		case err == nil && next.ID > id && next.From != to && m.ofVolume:
			bar.End()
			return fmt.Errorf(`%s was not moved to %s, because it is needed on %s: see "ddocker volume ls"`, m.name, to, next.To)
		case err == nil && next.ID > id && next.From != to:
			bar.End()
			return fmt.Errorf(`%s was not moved to %s, and another move has started since: see "ddocker why %[1]s"`, m.name, to)
		case err == nil && next.ID >= id: // otherwise another agent has answered, and is behind
			if answered = time.Now(); stopped.IsZero() && next.Stage != protocol.MoveCopying {
				stopped = answered
			}
			changed := next.Stage != now.Stage
			now, id, to = next, next.ID, cmp.Or(next.To, to) // another move may take it on from there
			if bar.Show(&now, answered); bar.IsStalled(answered) {
				bar.End()
				return fmt.Errorf(`%s is %s: see "ddocker nodes". The move continues without this command: "%[4]s %[1]s %[3]s" follows it`, m.name, oneLine(moves.DescribeSilence(&now)), oneLine(to), m.command())
			} else if changed {
				continue
			}
		}
		select {
		case <-time.After(movePause - time.Since(asked)):
		case <-ctx.Done():
		}
	}
	bar.End()
	pause := time.Duration(0)
	if ran {
		pause = time.Since(stopped)
	}
	for now.Watched && now.Stage == protocol.MoveDone {
		select {
		case <-time.After(watchPause):
		case <-ctx.Done():
			return m.interrupt(ctx, true)
		}
		next, err := m.look(ctx, "")
		if err != nil {
			return fmt.Errorf(`%s has arrived on %s, but whether it keeps running is unknown: %s`, m.name, to, describe(err))
		}
		if next.ID != id {
			break
		}
		now = next
	}
	if m.wasStopped && now.Succeeded && now.Stage == protocol.MoveDone { // as after any start
		m.say(m.name + " has run on " + now.Host + ", and exited with code 0")
		return nil
	}
	if failure := moves.DescribeFailure(m.name, &now); failure != "" {
		return errors.New(oneLine(failure))
	}
	if m.ofVolume {
		m.say(moves.DescribePlace(m.name, &now))
	} else if !m.startsNext {
		m.say(moves.DescribeArrival(m.name, &now, pause))
	}
	return nil
}

// interrupt cancels the move after Ctrl-C, and says where the container is. Begun says that there certainly was a move.
func (m *mover) interrupt(ctx context.Context, begun bool) error {
	cause := context.Cause(ctx)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readTimeout)
	defer cancel()
	now, cancelled, err := m.abort(ctx)
	switch {
	case err != nil:
		m.a.complain(fmt.Errorf(`the move may still be in progress (%s): "%s --cancel %s" cancels it`, describe(err), m.command(), m.name))
	case !cancelled && !begun:
		m.say(moves.DescribePlace(m.name, &now) + ": nothing was moved")
	default:
		m.say(moves.DescribeCancelled(m.name, &now))
	}
	return cause
}

// cancel is move --cancel.
func (m *mover) cancel(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	now, cancelled, err := m.abort(ctx)
	switch {
	case err != nil:
		return err
	case !cancelled && now.With != "":
		return errors.New(oneLine(fmt.Sprintf(`volume %s is moving with container %s: "ddocker move --cancel %[2]s" ends that move`, m.name, now.With)))
	case !cancelled:
		m.say(moves.DescribePlace(m.name, &now) + ", and is not moving")
	case now.Stage != protocol.MoveFailed || now.Unstarted != "":
		return errors.New(oneLine(moves.DescribeCancelled(m.name, &now)))
	default:
		m.say(moves.DescribeCancelled(m.name, &now))
	}
	return nil
}

// abort cancels a move that is under way, and returns it when it has ended, which may be with its arrival. Tried is false if
// none was under way.
func (m *mover) abort(ctx context.Context) (now protocol.Move, tried bool, err error) {
	if now, err = m.look(ctx, ""); err != nil || !now.Stage.IsUnderWay() {
		return now, false, err
	}
	if _, err := m.cluster.read(ctx, http.MethodDelete, m.path(), nil, nil); err != nil && refusalKind(err) != protocol.KindConflict {
		return now, true, err
	}
	for id := now.ID; err == nil && now.ID == id && now.Stage.IsUnderWay(); {
		if now, err = m.look(ctx, now.Stage); len(now.Silent) > 0 {
			break
		}
	}
	return now, true, err
}
