package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ddocker/protocol"
)

// ownerFlags limit a list to the rows of one user.
type ownerFlags struct {
	mine  bool
	users []string
}

func (o *ownerFlags) add(c *cobra.Command, things string) {
	c.Flags().BoolVar(&o.mine, "mine", false, "Only show your own "+things)
	c.Flags().BoolVar(&o.mine, "me", false, "As --mine")
	c.Flags().Lookup("me").Hidden = true // Slurm's spelling
	c.Flags().FuncP("user", "u", "Only show the "+things+" of the user or account with this `name`", func(name string) error {
		o.users = append(o.users, name)
		return nil
	})
}

// addWithFilter is add for a list that has no filters. It takes those for an owner all the same, as ps does.
func (o *ownerFlags) addWithFilter(c *cobra.Command, things string) {
	o.add(c, things)
	c.Flags().Func("filter", "user=NAME, as --user", func(filter string) error {
		if !o.takeFilter(strings.TrimPrefix(filter, "label=ddocker.")) {
			return fmt.Errorf("%s can only be filtered by user: use --mine or --user NAME", things)
		}
		return nil
	})
	c.Flags().Lookup("filter").Hidden = true
}

// takeFilter reports whether a filter is user=NAME or owner=NAME, and then treats it as --user.
func (o *ownerFlags) takeFilter(filter string) bool {
	key, name, _ := strings.Cut(filter, "=")
	if key = strings.ToLower(strings.TrimSpace(key)); key != "user" && key != "owner" {
		return false
	}
	o.users = append(o.users, strings.TrimSpace(name))
	return true
}

// choose returns the user whose rows are wanted, or "" for all users.
func (o *ownerFlags) choose(ctx context.Context, cluster *connection) (string, error) {
	switch {
	case slices.Contains(o.users, ""): // an unset variable of a script must not select everybody's containers
		return "", exitError{125, errors.New("the user's name is empty: write --user NAME, or --mine")}
	case len(o.users) > 1, len(o.users) == 1 && o.mine:
		return "", exitError{125, errors.New("only one user can be chosen: write either --mine or one --user NAME")}
	case len(o.users) == 1:
		return o.users[0], nil
	case !o.mine:
		return "", nil
	}
	var me struct{ User string }
	err := cluster.get(ctx, protocol.PathAccount, nil, &me)
	if refusalKind(err) == protocol.KindNoRoute {
		err = cluster.get(ctx, protocol.PathNow, nil, &me)
	}
	if err == nil && me.User == "" {
		err = errors.New("the agent does not say who you are: write --user NAME instead of --mine")
	}
	return me.User, err
}

// selects reports whether a row is wanted, given the result of choose. Scripts remove what --mine lists, so that flag
// does not select by account.
func (o *ownerFlags) selects(chosen, owner, account string) bool {
	return chosen == "" || chosen == owner || chosen == account && !o.mine
}

var accountColumn = column{title: "ACCOUNT", cell: `{{or .Account "-"}}`, optional: true, cut: 16, drop: 1}

// addAccounts adds their column to a piped table, if a row has an account. It comes last, so that the others keep their places.
func addAccounts[Row any](t *table, rows []Row, accountOf func(Row) string) {
	if slices.ContainsFunc(rows, func(r Row) bool { return accountOf(r) != "" }) {
		t.columns += "\t" + accountColumn.cell
	}
}
