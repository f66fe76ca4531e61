package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

// patience has the flags for containers that may have to wait.
type patience struct {
	wait, detach, spare bool
	time                string
}

// patienceFlags adds the flags that say whether a container waits, how long it needs, and whether it can be stopped.
func (p *patience) patienceFlags(c *cobra.Command) {
	c.Flags().BoolVar(&p.wait, "wait", false, "Join the queue if there are not enough free resources")
	c.Flags().StringVar(&p.time, "time", "", "Time `LIMIT`, such as 8h or 3d. Short runs may start sooner; past the limit, the container can be preempted")
	c.Flags().BoolVar(&p.spare, "spare", false, "Run outside your GPU quota, but be preempted and requeued when others need the resources")
}

// labels adds the labels for the flags.
func (p *patience) labels(to map[string]string) {
	if p.wait {
		to[protocol.LabelWait] = ""
	}
	if p.spare {
		to[protocol.LabelSpare] = ""
	}
	if p.time != "" {
		to[protocol.LabelTime] = p.time
	}
}

// adviseWait is a refusal for lack of room, with the flag that makes the container stand in line.
type adviseWait struct{ refusal error }

func (e adviseWait) Error() string { return e.refusal.Error() + ". Add --wait to join the queue" }
func (e adviseWait) Unwrap() error { return e.refusal }

// offerToWait asks whether to stand in line, if a person is there to answer. Otherwise it returns the
// refusal, with the flag that does it.
func (a *app) offerToWait(ctx context.Context, refusal error, out io.Writer) error {
	if !isTerminal(a.Stdin) {
		return adviseWait{refusal}
	}
	fmt.Fprintln(out, describe(refusal))
	p := &prompt{in: bufio.NewReader(a.Stdin), out: out, typed: true}
	yes, err := ask(ctx, p, question{"Wait for it? (default: yes): ", "--wait"}, yesOr(true))
	if err == nil && !yes {
		err = errors.New("nothing was created")
	}
	return err
}

// standing returns the position in line, from 1, of the container with this ID or name, and its entry. The
// position is 0 if it does not wait.
func (c *connection) standing(ctx context.Context, id string) (position int, w protocol.Waiting, err error) {
	line, err := c.queue(ctx)
	if err != nil {
		return 0, w, err
	}
	at := slices.IndexFunc(line, func(w protocol.Waiting) bool { return w.ID == id || w.Name == id })
	if at < 0 {
		return 0, w, nil
	}
	return at + 1, line[at], nil
}

// tellCreatedWaiting is tellWaiting for a container that its create has put in line. The agent's copy of the line
// may get the container's ID a moment later.
func (a *app) tellCreatedWaiting(ctx context.Context, cluster *connection, created creation, name string, out io.Writer) {
	for tries := 0; !a.tellWaiting(ctx, cluster, created.ID, name, out) && tries < 20 && ctx.Err() == nil; tries++ {
		time.Sleep(50 * time.Millisecond)
	}
}

// tellWaiting says that a container waits, and how to go on. Its advice deletes nothing: the container may have
// run by the time it is followed.
func (a *app) tellWaiting(ctx context.Context, cluster *connection, id, name string, out io.Writer) (waits bool) {
	position, w, err := cluster.standing(ctx, id)
	if err != nil || position == 0 {
		return false
	}
	words := fmt.Sprintf("%s is %s in the queue", name, ordinal(position))
	if is := w.Prospect; is != nil && (len(is.Leaving) > 0 || is.Beyond) {
		words += ": " + turns.Plain.DescribeProspect(is, time.Now())
	} else if w.Room != nil && w.Room.After(time.Now()) {
		words += ", and should start at about " + turns.FormatClock(*w.Room, time.Now())
	}
	fmt.Fprintf(out, "%s. It stays queued after Ctrl-C; \"ddocker stop %s\" removes it from the queue.\n", words, name)
	return true
}

// startOn starts a container on these terms. If it is to wait, startOn returns when the container runs,
// however long that takes.
func (a *app) startOn(ctx context.Context, c *connection, p *patience, name string) error {
	var head answerHead
	defer func() { a.passWarning(head.header) }()
	if *p == (patience{}) {
		return c.start(ctx, name, &head)
	}
	return c.sendPatiently(head.record(ctx), "/containers/"+name+"/start", p.query())
}

// awaitStart returns when a container that its create has put in line has been started. It never starts the
// container a second time.
func (c *connection) awaitStart(ctx context.Context, id string) error {
	return c.sendPatiently(ctx, "/containers/"+id+"/start", url.Values{protocol.LabelWait: {""}, "joined": {"1"}})
}

// awaitPlace returns when a container that does not run has a place, however long that takes.
func (c *connection) awaitPlace(ctx context.Context, p *patience, name string) error {
	return c.sendPatiently(ctx, protocol.FillPath(protocol.PathQueueAwait, name), p.query())
}

// query returns the labels for the flags as a query.
func (p *patience) query() url.Values {
	labels, query := map[string]string{}, url.Values{}
	p.labels(labels)
	for label, value := range labels {
		query.Set(label, value)
	}
	return query
}

// tellIfWaiting says after a moment that the container waits. The returned function ends that.
func (a *app) tellIfWaiting(ctx context.Context, cluster *connection, name string) (stop func()) {
	later := time.AfterFunc(time.Second, func() { a.tellWaiting(ctx, cluster, name, name, a.Stderr) })
	return func() { later.Stop() }
}

func (c *connection) sendPatiently(ctx context.Context, path string, query url.Values) error {
	answer, err := c.send(ctx, http.MethodPost, path, query, nil)
	if err != nil {
		return err
	}
	recordHead(answer)
	return answer.Body.Close()
}

// ordinal returns "1st", "2nd" and so on.
func ordinal(n int) string {
	end := "th"
	if n%100 < 11 || n%100 > 13 {
		end = firstOf(map[int]string{1: "st", 2: "nd", 3: "rd"}[n%10], "th")
	}
	return fmt.Sprint(n, end)
}
