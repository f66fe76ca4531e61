package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

// anyImage stands in a question for an image that does not matter.
const anyImage = "scratch"

// whyRow is one host as templates and --format json see it.
type whyRow struct{ Host, Free, Lacks, InTheWay, Room string }

func newWhy(a *app) *cobra.Command {
	o := &createOptions{}
	list := &listing{}
	c := &cobra.Command{
		Use:   "why [OPTIONS] [NAME]",
		Short: "Say why a container waits, or where one with these options could run",
		Long: "Say why a container waits or runs where it does. Without a name, say where a container with\n" +
			"any options of \"ddocker create\" could run, before it is made.\n\n" +
			"There is a line for each host: what it has free, what it lacks, which containers are in the\n" +
			"way, and when there should be room. The last line is the smallest change with which the\n" +
			"container would run now.\n\n" +
			"In a cluster with limits it also says when a container that runs would make way, and for\n" +
			"one that waits who makes way, or why none does.",
		Example:           "  ddocker why sweep\n  ddocker why --type 1\n  ddocker why --gpus 2:A100 --cpus 8\n  ddocker why --gpus 1 --image IMAGE",
		Args:              named(0, 1, 1),
		ValidArgsFunction: a.completeNames(1, containerNames),
		RunE: func(c *cobra.Command, args []string) error {
			return a.why(c.Context(), o, *list, args)
		},
	}
	a.addCreateFlags(c, o)
	c.Flags().BoolVarP(&o.detach, "detach", "d", false, "Changes no answer")
	shown := []string{"cpus", "env", "gpus", "image", "label", "memory", "network", "node", "ports", "publish", "spare", "time", "type", "volume"}
	c.Flags().VisitAll(func(f *pflag.Flag) { f.Hidden = !slices.Contains(shown, f.Name) })
	c.Flag("image").Usage = "Rule out the hosts whose GPUs or driver cannot run this `IMAGE`"
	list.formatFlag(c)
	return c
}

func (a *app) why(ctx context.Context, o *createOptions, l listing, names []string) error {
	o.secrets = nil // they change no answer
	if err := a.readFlags(ctx, o); err != nil {
		return err
	}
	asks := o.serviceType != "" || o.sized || len(o.hosts) > 0
	if len(names) == 0 {
		o.docker.create.Flags().VisitAll(func(f *pflag.Flag) { asks = asks || f.Changed })
	}
	if asks == (len(names) > 0) {
		return exitError{125, errors.New(`name either a container or what a new one needs: "ddocker why NAME" or "ddocker why --type 0"; an image follows --image`)}
	}
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	var x protocol.Explanation
	if !asks {
		err = cluster.get(ctx, protocol.FillPath(protocol.PathWhy, names[0]), nil, &x)
	} else {
		o.image, o.command, o.name, o.ports = firstOf(o.image, anyImage), []string{"true"}, "", firstOf(o.ports, "0")
		err = a.whyNew(ctx, cluster, o, &x)
	}
	if err != nil {
		return err
	}
	return a.writeWhy(&x, l)
}

func (a *app) whyNew(ctx context.Context, cluster *connection, o *createOptions, x *protocol.Explanation) error {
	cluster.variables = a.variables().Encode()
	if err := o.checkHosts(ctx, cluster); err != nil {
		return err
	}
	if o.serviceType != "" {
		if err := askType(ctx, cluster, o, &prompt{out: a.Stderr}); err != nil {
			return err
		}
	}
	request := o.createRequest()
	body, err := json.Marshal(container.CreateRequest{Config: request.Config, HostConfig: request.HostConfig, NetworkingConfig: request.NetworkingConfig})
	if err != nil {
		return fmt.Errorf("write the request: %w", err)
	}
	text, err := cluster.read(ctx, http.MethodPost, protocol.PathWhyNew, nil, body)
	if err != nil {
		return err
	}
	return understand(protocol.PathWhyNew, text, x)
}

func (a *app) writeWhy(x *protocol.Explanation, l listing) error {
	now := time.Now()
	rows := make([]whyRow, len(x.Hosts))
	for i, h := range x.Hosts {
		rows[i] = whyRow{Host: h.Host, Free: h.Free, Lacks: h.Lacks, InTheWay: describeObstacles(&h, now), Room: roomWords(h.Room, now)}
		if h.Never {
			rows[i].Room = "never"
		}
	}
	t := table{
		columns: "{{.Host}}\t{{.Free}}\t{{.Lacks}}\t{{.InTheWay}}\t{{.Room}}",
		titles:  titles{"Host": "HOST", "Free": "FREE", "Lacks": "LACKS", "InTheWay": "IN THE WAY", "Room": "ROOM"},
	}
	if l.format != "" {
		return write(a.Stdout, t, l, rows)
	}
	fmt.Fprintf(a.Stdout, "%s wants %s. %s\n", firstOf(x.Name, "A new container"), oneLine(x.Wants), strings.ReplaceAll(x.Says, "\n", " "))
	if more := firstOf(turns.Explain(x.Standing, x.Name, now), turns.ExplainProspect(x.Prospect, now)); more != "" {
		fmt.Fprintln(a.Stdout, more)
	}
	if len(rows) > 0 {
		if err := write(a.Stdout, t, l, rows); err != nil {
			return err
		}
	}
	if x.Change != "" {
		fmt.Fprintln(a.Stdout, x.Change)
	}
	return nil
}

// describeObstacles says what is in the way on the host.
func describeObstacles(h *protocol.HostReason, now time.Time) string {
	if h.Reason != "" {
		return h.Reason
	}
	var words []string
	for _, w := range h.InWay {
		word := firstOf(w.Name, "a container of "+w.User)
		if w.Name != "" && w.User != "" {
			word += " (" + w.User + ")"
		}
		if w.Stopped {
			word, w.Until = word+", stopped", nil
		}
		notes := turns.ListTerms(w.Until, w.Spare, w.Standing, now)
		if s := w.Standing; s != nil && s.Exempt != "" && s.Exempt != protocol.ExemptSmall {
			notes = append(notes, "never makes way ("+string(s.Exempt)+")")
		}
		words = append(words, strings.Join(append([]string{word}, notes...), ", "))
	}
	return dash(strings.Join(words, "; "))
}
