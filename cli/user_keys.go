package cli

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/protocol"
)

func newUserKeys(a *app) *cobra.Command {
	list := &listing{}
	keys := &cobra.Command{
		Use: "keys [OPTIONS] [NAME]", Short: "List and revoke login keys",
		Long:    "List the keys that are still valid. Users see their own keys. Administrators see everyone's, or those of the user NAME.",
		Example: "  ddocker user keys\n  ddocker user keys revoke ID",
		Args:    arguments(0, 1), ValidArgsFunction: a.completeNames(1, userNames),
		RunE: func(c *cobra.Command, args []string) error {
			return a.listUserKeys(c.Context(), url.Values{"user": args}, *list)
		},
	}
	list.flags(keys, "Only display IDs")
	keys.AddCommand(&cobra.Command{
		Use: "revoke ID [ID...]", Aliases: []string{"rm"}, Short: "Revoke keys; they stop working at once",
		Example: "  ddocker user keys revoke ID",
		Args:    arguments(1, -1), ValidArgsFunction: a.completeNames(0, userKeyIDs),
		RunE: func(c *cobra.Command, args []string) error {
			return a.eachDone(c.Context(), args, http.MethodDelete, protocol.PathUserKey)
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

func (a *app) listUserKeys(ctx context.Context, query url.Values, l listing) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	var keys []protocol.UserKey
	if err := cluster.get(ctx, protocol.PathUserKeys, query, &keys); refusalKind(err) == protocol.KindNoRoute {
		return errOldAgent
	} else if err != nil {
		return err
	}
	own := readSSHLogin(a.ownDir())
	rows := make([]userKeyRow, len(keys))
	for i, k := range keys {
		rows[i] = userKeyRow{
			Expires: "in " + units.HumanDuration(time.Until(k.Expires)), Host: dash(k.Host), ID: oneLine(k.ID), Machine: dash(oneLine(k.Machine)), User: oneLine(k.User),
			ExpiresTime: k.Expires, IsFile: k.Host == "",
		}
		if k.Host == "" {
			rows[i].Machine = "(a file)"
		} else if own != nil && strings.HasPrefix(own.Key, k.ID) {
			rows[i].Machine += " (this one)"
			rows[i].IsThisMachine = true
		}
	}
	return write(a.Stdout, table{
		columns: "{{.ID}}\t{{.User}}\t{{.Machine}}\t{{.Host}}\t{{.Expires}}",
		quiet:   "{{.ID}}",
		titles:  titles{"Expires": "EXPIRES", "Host": "LOGGED IN AT", "ID": "ID", "Machine": "MACHINE", "User": "USER"},
	}, l, rows)
}

func userKeyIDs(ctx context.Context, c *connection) ([]string, error) {
	var keys []protocol.UserKey
	err := c.get(ctx, protocol.PathUserKeys, nil, &keys)
	ids := make([]string, len(keys))
	for i, k := range keys {
		ids[i] = k.ID
	}
	return ids, err
}
