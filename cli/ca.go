package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/protocol"
)

// keyRow is one host's row in "ca ls".
type keyRow struct {
	Name      string
	Authority string // prefix of the fingerprint of the authority that signed its certificate
	Expires   string
	Signs     string
	Waits     string

	Fingerprint string
	ExpiresTime time.Time `json:",omitzero"`
	CanSign     bool
	Rotations   []rotationRow `json:",omitempty"` // those in progress, the same in each row
}

// rotationRow is the replacement of a key.
type rotationRow struct {
	Kind, By, Stage string
	StartedTime     time.Time
	WaitsFor        []string
}

func newCA(a *app) *cobra.Command {
	list := &listing{}
	ls := &cobra.Command{
		Use:               "ls [OPTIONS]",
		Short:             "List the hosts' certificates and any key rotation in progress",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return a.keys(c.Context(), *list) },
	}
	list.flags(ls, "Only display names")
	gossip := false
	rotate := &cobra.Command{
		Use:               "rotate [OPTIONS]",
		Short:             "Replace the key that signs certificates, without downtime",
		Long:              "Replace the key that signs certificates on all hosts, without downtime.\n\nExisting user certificates and join tokens stay valid. Users do not need to log in again.",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return a.rotateKey(c.Context(), gossip) },
	}
	rotate.Flags().BoolVar(&gossip, "gossip", false, "Replace the key that encrypts gossip instead")
	return newGroup("ca", "Manage the hosts' certificates and the cluster's keys", ls, rotate)
}

func (a *app) keysState(ctx context.Context) (s protocol.Keys, err error) {
	cluster, err := a.connect()
	if err == nil {
		err = cluster.get(ctx, protocol.PathKeys, nil, &s)
	}
	return s, err
}

func (a *app) keys(ctx context.Context, l listing) error {
	s, err := a.keysState(ctx)
	if err != nil {
		return err
	}
	var rotations []rotationRow
	for _, r := range s.Rotations {
		if r.Stage != "done" {
			rotations = append(rotations, rotationRow{r.Kind, r.By, r.Stage, r.Began, r.Waits})
		}
	}
	rows := make([]keyRow, len(s.Nodes))
	for i, n := range s.Nodes {
		rows[i] = keyRow{
			Name: n.Node, Authority: "one of before", Expires: "in " + units.HumanDuration(time.Until(n.Expires)), Signs: "no", Waits: dash(strings.Join(n.Waits, ", ")),
			Fingerprint: n.Authority, ExpiresTime: n.Expires, CanSign: n.Signs, Rotations: rotations,
		}
		if n.Signs {
			rows[i].Signs = "yes"
		}
		if len(n.Authority) >= 12 {
			rows[i].Authority = n.Authority[:12]
		}
	}
	err = write(a.Stdout, table{
		columns: "{{.Name}}\t{{.Authority}}\t{{.Expires}}\t{{.Signs}}\t{{.Waits}}",
		quiet:   "{{.Name}}",
		titles: titles{
			"Authority": "AUTHORITY", "Expires": "CERTIFICATE EXPIRES", "Name": "NAME", "Signs": "CAN SIGN", "Waits": "AWAITED FOR",
		},
	}, l, rows)
	for _, r := range rotations {
		fmt.Fprintf(a.Stderr, "Rotation of the %s key, started at %s by %s: %s%s\n", r.Kind, r.StartedTime.Format(time.RFC3339), dash(r.By), r.Stage, waits(r.WaitsFor))
	}
	return err
}

func waits(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return ", waiting for " + strings.Join(names, ", ")
}

// lastRotation returns the ID of the newest rotation of a kind, and the stage that it has reached.
func lastRotation(s protocol.Keys, kind string) (id, stage string) {
	for _, r := range s.Rotations {
		if r.Kind == kind {
			id, stage = r.ID, r.Stage+waits(r.Waits)
		}
	}
	return id, stage
}

// rotatePause is the interval at which rotateKey polls the state of the rotation.
const rotatePause = 300 * time.Millisecond

// rotateKey starts a rotation and prints each stage until it is done.
func (a *app) rotateKey(ctx context.Context, gossip bool) error {
	kind := "ca"
	if gossip {
		kind = "gossip"
	}
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	s, err := a.keysState(ctx)
	if err != nil {
		return err
	}
	previous, _ := lastRotation(s, kind)
	if _, err := cluster.read(ctx, http.MethodPost, protocol.PathRotate, url.Values{"key": {kind}}, nil); err != nil {
		return err
	}
	printed := ""
	for {
		if s, err = a.keysState(ctx); err != nil {
			return err
		}
		id, stage := lastRotation(s, kind)
		if id == previous {
			stage = "" // this agent has not heard of the new rotation yet
		}
		if stage != printed && stage != "" {
			printed = stage
			fmt.Fprintln(a.Stdout, stage)
		}
		if stage == "done" {
			return nil
		}
		select {
		case <-time.After(rotatePause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
