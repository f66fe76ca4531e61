package node

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

type tokenOptions struct {
	life   time.Duration
	uses   int
	format table.AnswerFormat
}

func (o *tokenOptions) flags(c *cobra.Command) {
	c.Flags().DurationVar(&o.life, "life", time.Hour, "How long the token is valid, such as 30m or 3d")
	c.Flags().IntVar(&o.uses, "uses", 64, "Number of hosts that can join with the token")
	o.format.Flag(c)
}

// NewToken returns the group "token", which creates a token if no subcommand follows.
func NewToken(a *command.App) *cobra.Command {
	create := func(use, short string) *cobra.Command {
		o := &tokenOptions{}
		c := &cobra.Command{
			Use: use, Short: short,
			Args:              syntax.Arguments(0, 0),
			ValidArgsFunction: cobra.NoFileCompletions,
			RunE:              func(c *cobra.Command, _ []string) error { return runToken(c.Context(), a, o) },
		}
		o.flags(c)
		return c
	}
	list := &table.Listing{}
	ls := &cobra.Command{
		Use:               "ls [OPTIONS]",
		Short:             "List the join tokens that are still valid",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return runTokens(c.Context(), a, *list) },
	}
	list.Flags(ls, "Only display IDs")
	revoke := &cobra.Command{
		Use:               "revoke ID [ID...]",
		Short:             "Revoke join tokens",
		Example:           "  ddocker token revoke ID",
		Args:              syntax.Arguments(1, -1),
		ValidArgsFunction: completion.Names(a, 0, tokenIDs),
		RunE: func(c *cobra.Command, args []string) error {
			return a.EachDone(c.Context(), args, http.MethodDelete, protocol.PathToken)
		},
	}
	group := create("token", "Manage the tokens that let hosts join")
	group.Example = "  ddocker token\n  ddocker token create --uses 1 --life 10m"
	group.AddCommand(create("create [OPTIONS]", "Create and print a join token"), ls, revoke)
	return group
}

func runToken(ctx context.Context, a *command.App, o *tokenOptions) error {
	print, err := o.format.Printer(a.Stdout)
	if err != nil {
		return err
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	query := url.Values{"life": {o.life.String()}, "uses": {strconv.Itoa(o.uses)}}
	var token protocol.NewToken
	if err := cluster.Decode(ctx, http.MethodPost, protocol.PathTokens, query, &token); err != nil {
		return err
	}
	if o.format != "" {
		return print(struct {
			Token, ID   string
			UsesLeft    int
			ExpiresTime time.Time
		}{token.Token, token.ID, token.Uses, token.Expires})
	}
	fmt.Fprintln(a.Stdout, token.Token)
	fmt.Fprintf(a.Stderr, "Valid for %s until %s. On the new host, run: sudo ddocker agent --join HOST --token TOKEN\n",
		console.Count(token.Uses, "host"), token.Expires.Format(time.RFC3339))
	return nil
}

// tokenRow is one join token, as templates and --format json see it.
type tokenRow struct {
	By      string
	Expires string
	ID      string
	Uses    string

	UsesLeft    int
	ExpiresTime time.Time
}

func runTokens(ctx context.Context, a *command.App, l table.Listing) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	var tokens []protocol.Token
	if err := cluster.Get(ctx, protocol.PathTokens, nil, &tokens); err != nil {
		return err
	}
	rows := make([]tokenRow, len(tokens))
	for i, t := range tokens {
		rows[i] = tokenRow{cmp.Or(t.By, "-"), "in " + units.HumanDuration(time.Until(t.Expires)), t.ID, strconv.Itoa(t.Uses), t.Uses, t.Expires}
	}
	return table.Write(a.Stdout, table.Layout{
		Columns: "{{.ID}}\t{{.Uses}}\t{{.Expires}}\t{{.By}}",
		Quiet:   "{{.ID}}",
		Titles:  table.Titles{"By": "CREATED BY", "Expires": "EXPIRES", "ID": "ID", "Uses": "USES LEFT"},
	}, l, rows)
}

func tokenIDs(ctx context.Context, c *apiclient.Connection) ([]string, error) {
	var tokens []protocol.Token
	err := c.Get(ctx, protocol.PathTokens, nil, &tokens)
	ids := make([]string, len(tokens))
	for i, t := range tokens {
		ids[i] = t.ID
	}
	return ids, err
}
