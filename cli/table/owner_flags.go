package table

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/protocol"
)

// OwnerFlags limit a list to the rows of one user.
type OwnerFlags struct {
	mine  bool
	Users []string
}

// Add adds the flags to c. Things is the plural for what c lists.
func (o *OwnerFlags) Add(c *cobra.Command, things string) {
	c.Flags().BoolVar(&o.mine, "mine", false, "Only show your own "+things)
	c.Flags().BoolVar(&o.mine, "me", false, "As --mine")
	c.Flags().Lookup("me").Hidden = true // Slurm's spelling
	c.Flags().FuncP("user", "u", "Only show the "+things+" of the user or account with this `name`", func(name string) error {
		o.Users = append(o.Users, name)
		return nil
	})
}

// AddWithFilter is [OwnerFlags.Add] for a list without Docker's filters. It takes those for an owner all the same, as ps does.
func (o *OwnerFlags) AddWithFilter(c *cobra.Command, things string) {
	o.Add(c, things)
	c.Flags().Func("filter", "user=NAME, as --user", func(filter string) error {
		if !o.TakeFilter(strings.TrimPrefix(filter, "label=ddocker.")) {
			return fmt.Errorf("%s can only be filtered by user: use --mine or --user NAME", things)
		}
		return nil
	})
	c.Flags().Lookup("filter").Hidden = true
}

// TakeFilter reports whether a filter is user=NAME or owner=NAME, and then treats it as --user.
func (o *OwnerFlags) TakeFilter(filter string) bool {
	key, name, _ := strings.Cut(filter, "=")
	if key = strings.ToLower(strings.TrimSpace(key)); key != "user" && key != "owner" {
		return false
	}
	o.Users = append(o.Users, strings.TrimSpace(name))
	return true
}

// Choose returns the user whose rows are wanted, or "" for all users.
func (o *OwnerFlags) Choose(ctx context.Context, cluster *apiclient.Connection) (string, error) {
	switch {
	case slices.Contains(o.Users, ""): // an unset variable of a script must not select everybody's containers
		return "", command.ExitError{Code: 125, Err: errors.New("the user's name is empty: write --user NAME, or --mine")}
	case len(o.Users) > 1, len(o.Users) == 1 && o.mine:
		return "", command.ExitError{Code: 125, Err: errors.New("only one user can be chosen: write either --mine or one --user NAME")}
	case len(o.Users) == 1:
		return o.Users[0], nil
	case !o.mine:
		return "", nil
	}
	var me struct{ User string }
	err := cluster.Get(ctx, protocol.PathAccount, nil, &me)
	if apiclient.RefusalKind(err) == protocol.KindNoRoute {
		err = cluster.Get(ctx, protocol.PathNow, nil, &me)
	}
	if err == nil && me.User == "" {
		err = errors.New("the agent does not say who you are: write --user NAME instead of --mine")
	}
	return me.User, err
}

// Selects reports whether a row is wanted, given the result of choose. Scripts remove what --mine lists, so that flag
// does not select by account.
func (o *OwnerFlags) Selects(chosen, owner, account string) bool {
	return chosen == "" || chosen == owner || chosen == account && !o.mine
}

// AccountColumn shows the account of a row on a terminal.
var AccountColumn = Column{Title: "ACCOUNT", Cell: `{{or .Account "-"}}`, Optional: true, Cut: 16, Drop: 1}

// AddAccounts adds their column to a piped table, if a row has an account. It comes last, so that the others keep their places.
func AddAccounts[Row any](t *Layout, rows []Row, accountOf func(Row) string) {
	if slices.ContainsFunc(rows, func(r Row) bool { return accountOf(r) != "" }) {
		t.Columns += "\t" + AccountColumn.Cell
	}
}
