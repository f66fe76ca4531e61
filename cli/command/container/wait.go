package container

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/cli/queuetext"
	"ddocker/protocol"
)

// Patience has the flags for containers that may have to wait.
type Patience struct {
	Wait, Detach, spare bool
	Time                string
}

// patienceFlags adds the flags that say whether a container waits, how long it needs, and whether it can be stopped.
func (p *Patience) patienceFlags(c *cobra.Command) {
	c.Flags().BoolVar(&p.Wait, "wait", false, "Join the queue if there are not enough free resources")
	c.Flags().StringVar(&p.Time, "time", "", "Expected `TIME`, such as 8h, which is no hard limit. Short runs may start sooner; after it, the container can be preempted")
	c.Flags().BoolVar(&p.spare, "spare", false, "Run outside your GPU quota, but be preempted and requeued when others need the resources")
}

// labels adds the labels for the flags.
func (p *Patience) labels(to map[string]string) {
	if p.Wait {
		to[protocol.LabelWait] = ""
	}
	if p.spare {
		to[protocol.LabelSpare] = ""
	}
	if p.Time != "" {
		to[protocol.LabelTime] = p.Time
	}
}

// AdviseWait is a refusal for lack of capacity, with the flag that makes the container wait in the queue.
type AdviseWait struct{ Refusal error }

// Error returns the refusal and the advice.
func (e AdviseWait) Error() string { return e.Refusal.Error() + ". Add --wait to join the queue" }

// Unwrap returns the refusal.
func (e AdviseWait) Unwrap() error { return e.Refusal }

// offerToWait asks whether to wait in the queue, if a person is there to answer. Otherwise it returns the
// refusal, with the flag that does it.
func offerToWait(ctx context.Context, a *command.App, refusal error, out io.Writer) error {
	if !console.IsTerminal(a.Stdin) {
		return AdviseWait{refusal}
	}
	fmt.Fprintln(out, command.Describe(refusal))
	p := &console.Prompt{In: bufio.NewReader(a.Stdin), Out: out, Typed: true}
	yes, err := console.Ask(ctx, p, console.Question{Text: "Wait for it? (default: yes): ", Flag: "--wait"}, console.YesOr(true))
	if err == nil && !yes {
		err = errors.New("nothing was created")
	}
	return err
}

// tellCreatedWaiting is tellWaiting for a container that its create has put in the queue. The agent's copy of the queue
// may get the container's ID a moment later.
func tellCreatedWaiting(ctx context.Context, a *command.App, cluster *apiclient.Connection, created Creation, name string, out io.Writer) {
	for tries := 0; !tellWaiting(ctx, a, cluster, created.ID, name, out) && tries < 20 && ctx.Err() == nil; tries++ {
		time.Sleep(50 * time.Millisecond)
	}
}

// tellWaiting says that a container waits, and how to go on. Its advice deletes nothing: the container may have
// run by the time it is followed.
func tellWaiting(ctx context.Context, a *command.App, cluster *apiclient.Connection, id, name string, out io.Writer) (waits bool) {
	position, w, err := cluster.Standing(ctx, id)
	if err != nil || position == 0 {
		return false
	}
	words := fmt.Sprintf("%s is %s in the queue", name, protocol.Ordinal(position))
	if is := w.Prospect; w.NeedsHelp {
		words += `, and is blocked: "ddocker why ` + name + `" says what helps`
	} else if is != nil && (len(is.Leaving) > 0 || is.OverQuota) {
		words += ": " + queuetext.Plain.DescribeProspect(is, time.Now())
	} else if w.FitsAt != nil && w.FitsAt.After(time.Now()) {
		words += ", and should start at about " + queuetext.FormatClock(*w.FitsAt, time.Now())
	}
	fmt.Fprintf(out, "%s. It stays queued after Ctrl-C; \"ddocker stop %s\" removes it from the queue.\n", words, name)
	return true
}

// startOn starts a container on these terms. If it is to wait, startOn returns when the container runs,
// however long that takes.
func startOn(ctx context.Context, a *command.App, c *apiclient.Connection, p *Patience, name string) error {
	var head apiclient.AnswerHead
	defer func() { a.PassWarning(head.Header) }()
	if *p == (Patience{}) {
		return startContainer(ctx, c, name, &head)
	}
	return c.SendPatiently(head.Record(ctx), "/containers/"+name+"/start", p.query())
}

// awaitStart returns when a container that its create has put in the queue has been started. It never starts the
// container a second time.
func awaitStart(ctx context.Context, c *apiclient.Connection, id string) error {
	return c.SendPatiently(ctx, "/containers/"+id+"/start", url.Values{protocol.LabelWait: {""}, "joined": {"1"}})
}

// awaitPlace returns when a container that does not run has a place, however long that takes.
func awaitPlace(ctx context.Context, c *apiclient.Connection, p *Patience, name string) error {
	return c.SendPatiently(ctx, protocol.FillPath(protocol.PathQueueAwait, name), p.query())
}

// query returns the labels for the flags as a query.
func (p *Patience) query() url.Values {
	labels, query := map[string]string{}, url.Values{}
	p.labels(labels)
	for label, value := range labels {
		query.Set(label, value)
	}
	return query
}

// tellIfWaiting says after a moment that the container waits in the queue, or for a dataset. The returned function ends that.
func tellIfWaiting(ctx context.Context, a *command.App, cluster *apiclient.Connection, name string) (stop func()) {
	return inBackground(ctx, func(ctx context.Context) {
		if !tellWaiting(ctx, a, cluster, name, name, a.Stderr) {
			showFetchesOf(ctx, a, cluster, name)
		}
	})
}
