package container

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/container/moves"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// starter starts one container. Where its host is full or drained, it offers another host or the queue.
type starter struct {
	Mover
	o     *startOptions
	start func(*startOptions) error // on the container's own host
}

func startOrOffer(ctx context.Context, a *command.App, o *startOptions, name string, start func(*startOptions) error) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	s := &starter{Mover{App: a, Cluster: cluster, Name: name, Out: a.Stderr, startsNext: o.attach || o.interactive}, o, start}
	var refusal error
	if !s.shouldLeave(ctx) {
		if refusal = s.startHere(o.Wait && !o.move); !apiclient.IsFull(refusal) && apiclient.RefusalKind(refusal) != protocol.KindUnfit {
			return refusal
		}
	}
	if o.move && o.Wait {
		return s.awaitAnyHost(ctx)
	}
	return s.offerMove(ctx, refusal)
}

func (s *starter) startHere(wait bool) error {
	terms := *s.o
	terms.Wait = wait
	return s.start(&terms)
}

// shouldLeave reports whether another host is worth a look before the container's own has refused: that is drained, or
// the container is or would be queued for it. Scripts start it there as always.
func (s *starter) shouldLeave(ctx context.Context) bool {
	if !s.o.move && (!console.IsTerminal(s.App.Stdin) || !console.IsTerminal(s.App.Stderr)) {
		return false
	}
	now, err := s.look(ctx, "")
	if err != nil || now.Runs || now.Stage.IsUnderWay() {
		return false
	}
	return now.Drained && !now.Waits || s.o.move && (now.Waits || now.WouldQueue)
}

// awaitAnyHost returns when the container runs, wherever there was capacity first.
func (s *starter) awaitAnyHost(ctx context.Context) error {
	plan, err := s.Ask(ctx, protocol.MoveRequest{Wait: true, Start: !s.startsNext}, s.o.query())
	if err != nil && ctx.Err() == nil {
		s.App.Warn(s.Name + " is queued only for its current host: " + command.Describe(err))
	}
	if err != nil || plan.Stays {
		return s.startHere(true)
	}
	s.say(fmt.Sprintf("%s is queued for any host. If it moves, %s of its files will be copied.", s.Name, moves.FormatSize(plan.Bytes)))
	if s.startsNext {
		return s.startHere(true)
	}
	defer tellIfWaiting(ctx, s.App, s.Cluster, s.Name)()
	if err := awaitStart(ctx, s.Cluster, s.Name); err != nil {
		return err
	}
	if now, err := s.look(ctx, ""); err == nil {
		s.say(moves.DescribePlace(s.Name, &now))
	}
	return nil
}

// offerMove moves the container to a host with capacity and starts it, if the user agrees. Refusal is that of its own host, or
// nil if that was not asked.
func (s *starter) offerMove(ctx context.Context, refusal error) error {
	r := protocol.MoveRequest{Start: true, DryRun: s.startsNext || !s.o.move}
	terms := s.o.query()
	plan, err := s.begin(ctx, r, terms)
	switch {
	case ctx.Err() != nil && err != nil:
		return err
	case err != nil && s.o.move && refusal == nil:
		s.App.Warn(s.Name + " stays on its host: " + command.Describe(err))
		return s.startHere(false)
	case err != nil && s.o.move && (apiclient.IsFull(refusal) || apiclient.IsFull(err)):
		return AdviseWait{joinRefusals(refusal, err)}
	case err != nil && s.o.move:
		return joinRefusals(refusal, err)
	case err != nil:
		return s.stay(ctx, refusal, false)
	case !s.o.move && !console.IsTerminal(s.App.Stdin):
		if lacksVolume(refusal) { // the agent has said how the two come together
			return refusal
		}
		err := fmt.Errorf(`%w. %s has enough free resources: "ddocker start --move %s" moves the container there (%s)`, refusal, plan.To, s.Name, moves.FormatSize(plan.TotalBytes()))
		if apiclient.IsFull(refusal) {
			return AdviseWait{err}
		}
		return err
	case !s.o.move:
		// During the question, the container may start, or a namesake may take its place.
		shown, err := s.Cluster.PlanOne(ctx, http.MethodPost, s.path(), nil)
		if err != nil {
			return err
		}
		terms = apiclient.Sealed(terms, &shown)
		if yes, err := s.askToMove(ctx, refusal, &plan); err != nil {
			return err
		} else if !yes {
			return s.stay(ctx, refusal, true)
		}
	}
	if r.DryRun {
		if plan, err = s.begin(ctx, protocol.MoveRequest{Host: plan.To, Start: !s.startsNext}, terms); err != nil {
			return err
		}
	}
	if err := s.finish(ctx, &plan, false); err != nil || !s.startsNext {
		return err
	}
	return s.startHere(s.o.Wait)
}

// lacksVolume reports whether a start was refused because a volume cannot come to the container. A lack of capacity has another status.
func lacksVolume(err error) bool {
	refusal, ok := errors.AsType[*apiclient.APIError](err)
	return ok && refusal.Kind == protocol.KindUnfit && refusal.Status == http.StatusConflict
}

// joinRefusals gives the reasons against a start and against a move. A quota gives the same one for both.
func joinRefusals(start, move error) error {
	return errors.New(strings.Join(slices.Compact([]string{command.Describe(start), command.Describe(move)}), "; "))
}

func (s *starter) askToMove(ctx context.Context, refusal error, plan *protocol.MovePlan) (bool, error) {
	if refusal != nil {
		s.say(command.Describe(refusal))
	} else {
		s.say(s.Name + " is on " + plan.From + ", which is drained.")
	}
	text := fmt.Sprintf("%s has enough free resources. Move the container there (%s)? (default: yes): ", plan.To, moves.FormatSize(plan.TotalBytes()))
	return console.Ask(ctx, &console.Prompt{In: bufio.NewReader(s.App.Stdin), Out: s.Out, Typed: true}, console.Question{Text: text, Flag: "--move"}, console.YesOr(true))
}

// stay goes on without a move: it starts the container, or offers the queue. Told says that the user has read the refusal.
func (s *starter) stay(ctx context.Context, refusal error, told bool) error {
	if refusal == nil {
		refusal = s.startHere(s.o.Wait)
	} else if told && apiclient.IsFull(refusal) {
		refusal = &apiclient.APIError{Kind: protocol.KindFull, Message: s.Name + " can join the queue for its current host."}
	}
	if !apiclient.IsFull(refusal) || s.o.Wait {
		return refusal
	}
	if err := offerToWait(ctx, s.App, refusal, s.Out); err != nil {
		return err
	}
	s.o.Wait = true // also for the next containers of the command
	return s.startHere(true)
}
