package cluster

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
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
	// AuthorityExpiresTime is the end of the cluster's present CA.
	AuthorityExpiresTime time.Time `json:",omitzero"`
}

// rotationRow is the replacement of a key.
type rotationRow struct {
	Kind, By, Stage string
	StartedTime     time.Time
	WaitsFor        []string
}

// NewCA returns the command "ddocker ca".
func NewCA(a *command.App) *cobra.Command {
	list := &table.Listing{}
	ls := &cobra.Command{
		Use:               "ls [OPTIONS]",
		Short:             "List the hosts' certificates and any key rotation in progress",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return runKeys(c.Context(), a, *list) },
	}
	list.Flags(ls, "Only display names")
	gossip := false
	rotate := &cobra.Command{
		Use:               "rotate [OPTIONS]",
		Short:             "Replace the key that signs certificates, without downtime",
		Long:              "Replace the key that signs certificates on all hosts, without downtime.\n\nExisting user certificates and join tokens stay valid. Users do not need to log in again.",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return rotateKey(c.Context(), a, gossip) },
	}
	rotate.Flags().BoolVar(&gossip, "gossip", false, "Replace the key that encrypts gossip instead")
	return syntax.NewGroup("ca", "Manage the hosts' certificates and the cluster's keys", ls, rotate)
}

func keysState(ctx context.Context, a *command.App) (s protocol.Keys, err error) {
	cluster, err := a.Connect()
	if err == nil {
		err = cluster.Get(ctx, protocol.PathKeys, nil, &s)
	}
	return s, err
}

func runKeys(ctx context.Context, a *command.App, l table.Listing) error {
	s, err := keysState(ctx, a)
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
			Name: n.Node, Authority: "one of before", Expires: "in " + units.HumanDuration(time.Until(n.Expires)), Signs: "no", Waits: table.Dash(strings.Join(n.Waits, ", ")),
			Fingerprint: n.Authority, ExpiresTime: n.Expires, CanSign: n.Signs, Rotations: rotations, AuthorityExpiresTime: s.AuthorityExpires,
		}
		if n.Signs {
			rows[i].Signs = "yes"
		}
		if len(n.Authority) >= 12 {
			rows[i].Authority = n.Authority[:12]
		}
	}
	err = table.Write(a.Stdout, table.Layout{
		Columns: "{{.Name}}\t{{.Authority}}\t{{.Expires}}\t{{.Signs}}\t{{.Waits}}",
		Quiet:   "{{.Name}}",
		Titles: table.Titles{
			"Authority": "AUTHORITY", "Expires": "CERTIFICATE EXPIRES", "Name": "NAME", "Signs": "CAN SIGN", "Waits": "AWAITED FOR",
		},
	}, l, rows)
	if l.IsPlain() && !l.Quiet && !s.AuthorityExpires.IsZero() {
		fmt.Fprintf(a.Stderr, "The cluster's CA expires on %s; \"ddocker ca rotate\" renews it.\n", s.AuthorityExpires.Local().Format(time.DateOnly))
	}
	for _, r := range rotations {
		fmt.Fprintf(a.Stderr, "Rotation of the %s key, started at %s by %s: %s%s\n", r.Kind, r.StartedTime.Format(time.RFC3339), table.Dash(r.By), r.Stage, waits(r.WaitsFor))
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
func rotateKey(ctx context.Context, a *command.App, gossip bool) error {
	kind := "ca"
	if gossip {
		kind = "gossip"
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	s, err := keysState(ctx, a)
	if err != nil {
		return err
	}
	previous, _ := lastRotation(s, kind)
	if _, err := cluster.Read(ctx, http.MethodPost, protocol.PathRotate, url.Values{"key": {kind}}, nil); err != nil {
		return err
	}
	printed := ""
	for {
		if s, err = keysState(ctx, a); err != nil {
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
