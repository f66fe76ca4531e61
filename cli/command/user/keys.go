package user

import (
	"context"
	"net/http"
	"net/url"
	"strings"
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

func newUserKeys(a *command.App) *cobra.Command {
	list := &table.Listing{}
	keys := &cobra.Command{
		Use: "keys [OPTIONS] [NAME]", Short: "List and revoke login keys",
		Long:    "List the keys that are still valid. Users see their own keys. Administrators see everyone's, or those of the user NAME.",
		Example: "  ddocker user keys\n  ddocker user keys revoke ID",
		Args:    syntax.Arguments(0, 1), ValidArgsFunction: completion.Names(a, 1, completion.UserNames),
		RunE: func(c *cobra.Command, args []string) error {
			return listUserKeys(c.Context(), a, url.Values{"user": args}, *list)
		},
	}
	list.Flags(keys, "Only display IDs")
	keys.AddCommand(&cobra.Command{
		Use: "revoke ID [ID...]", Aliases: []string{"rm"}, Short: "Revoke keys; they stop working at once",
		Example: "  ddocker user keys revoke ID",
		Args:    syntax.Arguments(1, -1), ValidArgsFunction: completion.Names(a, 0, userKeyIDs),
		RunE: func(c *cobra.Command, args []string) error {
			return a.EachDone(c.Context(), args, http.MethodDelete, protocol.PathUserKey)
		},
	})
	return keys
}

// userKeyRow is one key, as templates and --format json see it.
type userKeyRow struct {
	Expires, Host, ID, Machine, User string

	ExpiresTime           time.Time
	IsFile, IsThisMachine bool
}

func listUserKeys(ctx context.Context, a *command.App, query url.Values, l table.Listing) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	var keys []protocol.UserKey
	if err := cluster.Get(ctx, protocol.PathUserKeys, query, &keys); err != nil {
		return err
	}
	own := command.ReadSSHLogin(a.OwnDir())
	rows := make([]userKeyRow, len(keys))
	for i, k := range keys {
		rows[i] = userKeyRow{
			Expires: "in " + units.HumanDuration(time.Until(k.Expires)), Host: table.Dash(k.Host), ID: console.OneLine(k.ID), Machine: table.Dash(console.OneLine(k.Machine)), User: console.OneLine(k.User),
			ExpiresTime: k.Expires, IsFile: k.Host == "",
		}
		if k.Host == "" {
			rows[i].Machine = "(a file)"
		} else if own != nil && strings.HasPrefix(own.Key, k.ID) {
			rows[i].Machine += " (this one)"
			rows[i].IsThisMachine = true
		}
	}
	return table.Write(a.Stdout, table.Layout{
		Columns: "{{.ID}}\t{{.User}}\t{{.Machine}}\t{{.Host}}\t{{.Expires}}",
		Quiet:   "{{.ID}}",
		Titles:  table.Titles{"Expires": "EXPIRES", "Host": "LOGGED IN AT", "ID": "ID", "Machine": "MACHINE", "User": "USER"},
	}, l, rows)
}

func userKeyIDs(ctx context.Context, c *apiclient.Connection) ([]string, error) {
	var keys []protocol.UserKey
	err := c.Get(ctx, protocol.PathUserKeys, nil, &keys)
	ids := make([]string, len(keys))
	for i, k := range keys {
		ids[i] = k.ID
	}
	return ids, err
}
