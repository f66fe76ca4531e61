package table

import (
	"cmp"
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

// Selection has the flags that choose the rows of a list. As in docker, a row must match one value of each filter.
type Selection struct {
	mine  bool
	Users []string
	// Names are patterns, such as *lr*.
	Names, Hosts []string
	// User is the user whose rows are wanted, or "" for all users. [Selection.Resolve] sets it.
	User string
}

// Filter is a key of --filter, and what takes its value.
type Filter struct {
	Key string
	Add func(value string) error
}

// AnnotationKeys is the annotation of --filter that lists its keys, for completion.
const AnnotationKeys = "filter-keys"

// AnnotationOwner marks a flag that takes a user of the cluster, and not one inside a container.
const AnnotationOwner = "owner"

// AddFlags adds --mine, --user and --filter, with the keys name, node, user and any more. Things is the plural for what c lists.
func (s *Selection) AddFlags(c *cobra.Command, things string, more ...Filter) {
	s.AddOwnerFlags(c, things)
	AddFilters(c, things, append(more, s.ByName(), s.ByNode(), s.ByUser())...)
}

// AddOwnerFlags adds --mine and --user.
func (s *Selection) AddOwnerFlags(c *cobra.Command, things string) {
	c.Flags().BoolVar(&s.mine, "mine", false, "Only show your own "+things)
	c.Flags().BoolVar(&s.mine, "me", false, "As --mine")
	c.Flags().Lookup("me").Hidden = true // Slurm's spelling
	c.Flags().FuncP("user", "u", "Only show the "+things+" of the user or account with this `name`", s.ByUser().Add)
	c.Flags().Lookup("user").Annotations = map[string][]string{AnnotationOwner: nil}

	if filter := c.Flags().Lookup("filter"); filter != nil { // docker's, which has more keys
		filter.Annotations = map[string][]string{AnnotationKeys: {"label", "name", "node", "user"}}
	}
}

// AddFilters adds --filter with these keys.
func AddFilters(c *cobra.Command, things string, filters ...Filter) {
	var keys []string
	for _, f := range filters {
		keys = append(keys, f.Key)
	}
	listed := strings.Join(keys, "=, ") + "="

	c.Flags().FuncP("filter", "f", "Only show what matches this `filter`: "+listed, func(condition string) error {
		key, value := cutFilter(strings.TrimPrefix(condition, "label=ddocker."))
		if at := slices.Index(keys, key); at >= 0 {
			return filters[at].Add(value)
		}
		return fmt.Errorf("%s can only be filtered by %s", things, listed)
	})
	c.Flags().Lookup("filter").Annotations = map[string][]string{AnnotationKeys: keys}
}

// cutFilter splits KEY=VALUE, and gives the key its usual name.
func cutFilter(condition string) (key, value string) {
	key, value, _ = strings.Cut(condition, "=")
	key = strings.ToLower(strings.TrimSpace(key))
	usual := map[string]string{"host": "node", "owner": "user", "status": "state"}
	return cmp.Or(usual[key], key), strings.TrimSpace(value)
}

// ByName returns the filter that takes a part of a name, or a pattern.
func (s *Selection) ByName() Filter {
	return Filter{"name", func(name string) error {
		switch {
		case name == "", strings.HasPrefix(name, "^"), strings.HasSuffix(name, "$"): // an unset variable must not select all rows
			return errors.New("write a part of a name, or a pattern such as 'lr*'")
		case !protocol.IsPattern(name):
			name = "*" + name + "*"
		}
		s.Names = append(s.Names, name)
		return nil
	}}
}

// ByNode returns the filter that takes the name of a host.
func (s *Selection) ByNode() Filter {
	return Filter{"node", func(host string) error {
		s.Hosts = append(s.Hosts, host)
		return nil
	}}
}

// ByUser returns the filter that takes the name of a user or an account.
func (s *Selection) ByUser() Filter {
	return Filter{"user", func(user string) error {
		s.Users = append(s.Users, user)
		return nil
	}}
}

// Resolve sets User.
func (s *Selection) Resolve(ctx context.Context, cluster *apiclient.Connection) error {
	switch {
	case slices.Contains(s.Users, ""): // an unset variable of a script must not select everybody's containers
		return command.ExitError{Code: 125, Err: errors.New("the user's name is empty: write --user NAME, or --mine")}
	case len(s.Users) > 1, len(s.Users) == 1 && s.mine:
		return command.ExitError{Code: 125, Err: errors.New("only one user can be chosen: write either --mine or one --user NAME")}
	case len(s.Users) == 1:
		s.User = s.Users[0]
		return nil
	case !s.mine:
		return nil
	}

	var me struct{ User string }
	err := cluster.Get(ctx, protocol.PathAccount, nil, &me)
	if err == nil && me.User == "" {
		err = errors.New("the agent does not say who you are: write --user NAME instead of --mine")
	}
	s.User = me.User
	return err
}

// ResolveFilters is [Selection.Resolve] for one of Docker's lists, which the agent filters. It returns the conditions with the
// chosen user as a label.
func (s *Selection) ResolveFilters(ctx context.Context, cluster *apiclient.Connection, conditions []string) (forAgent []string, err error) {
	for _, condition := range conditions {
		if key, name := cutFilter(condition); key == "user" {
			s.Users = append(s.Users, name)
		} else {
			forAgent = append(forAgent, condition)
		}
	}

	if err = s.Resolve(ctx, cluster); s.User != "" {
		forAgent = append(forAgent, "label="+protocol.LabelOwner+"="+s.User)
	}
	return forAgent, err
}

// HasOwner reports whether a row of this owner is wanted. Scripts remove what --mine lists, so that flag does not select by account.
func (s *Selection) HasOwner(owner, account string) bool {
	isAccount := s.User == account && !s.mine
	return s.User == "" || s.User == owner || isAccount
}

// HasName reports whether a row with this name is wanted.
func (s *Selection) HasName(name string) bool {
	return len(s.Names) == 0 || slices.ContainsFunc(s.Names, func(pattern string) bool { return protocol.MatchName(pattern, name) })
}

// HasHost reports whether a row that is on these hosts is wanted.
func (s *Selection) HasHost(hosts ...string) bool {
	return len(s.Hosts) == 0 || slices.ContainsFunc(hosts, func(host string) bool { return host != "" && slices.Contains(s.Hosts, host) })
}

// AccountColumn shows the account of a row on a terminal.
var AccountColumn = Column{Title: "ACCOUNT", Cell: `{{or .Account "-"}}`, Optional: true, Cut: 16, Drop: 1}

// AddAccounts adds their column to a piped table, if a row has an account. It comes last, so that the others keep their places.
func AddAccounts[Row any](t *Layout, rows []Row, accountOf func(Row) string) {
	if slices.ContainsFunc(rows, func(r Row) bool { return accountOf(r) != "" }) {
		t.Columns += "\t" + AccountColumn.Cell
	}
}
