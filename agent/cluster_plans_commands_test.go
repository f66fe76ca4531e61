package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"

	"ddocker/cli/command"
	usercommand "ddocker/cli/command/user"
	"ddocker/protocol"
)

// plannedCommand is a user's command that has a plan.
type plannedCommand struct {
	user, name, text string
	plan             func() (protocol.Plan, error)
	run              func() error

	removedUser string
	cutsFarOff  bool
	// failsIfInUse marks Docker's removals, which may be refused after a plan. A purge fails if it must keep something.
	failsIfInUse, failsIfKeeping bool
}

// listCommands returns functions that each draw a command for the things of the last survey.
func (c *colleagues) listCommands() []func() plannedCommand {
	deck := []func() plannedCommand{
		c.drawUserRemoval, c.drawHandover, c.drawPurge, c.drawPurge, c.drawRole, c.drawRole, c.drawRole, c.drawRole,
		c.drawChownFrom, c.drawChownFrom, c.drawDatasetRemoval,
		func() plannedCommand { return c.drawChown(protocol.ItemDataset) },
		func() plannedCommand { return c.drawBackupEnd(protocol.ItemContainer) },
		func() plannedCommand { return c.drawBackupEnd(protocol.ItemVolume) },
		func() plannedCommand { return c.drawPrune(protocol.ItemNetwork) },
	}
	for _, kind := range []protocol.ItemKind{protocol.ItemContainer, protocol.ItemVolume, protocol.ItemImage} {
		for _, draw := range []func(protocol.ItemKind) plannedCommand{c.drawChown, c.drawRemoval, c.drawPrune} {
			deck = append(deck, func() plannedCommand { return draw(kind) })
		}
	}
	return deck
}

func (c *colleagues) newCommand(user, name, method, route string) plannedCommand {
	return plannedCommand{
		user: user, name: name, text: route,
		plan: func() (plan protocol.Plan, err error) {
			err = c.postJSON(user, protocol.PathPlan, []protocol.PlannedRequest{{Method: method, URL: route}}, &plan)
			return plan, err
		},
		run: func() error { return c.request(user, method, route, nil) },
	}
}

// drawThing returns a thing that exists or has restore points, as asked. If there is none, it returns any of the kind.
func (c *colleagues) drawThing(kind protocol.ItemKind, hasBackup bool) *markedThing {
	isOtherKind := func(t *markedThing) bool { return t.kind != kind }
	things := slices.DeleteFunc(c.listReadable(hasBackup), isOtherKind)
	if len(things) == 0 {
		things = slices.DeleteFunc(slices.Clone(c.things), isOtherKind)
	}
	return oneOf(c.rng, things...)
}

// drawCaller mostly returns a user who has the right to an owner's things.
func (c *colleagues) drawCaller(owner string) string {
	return oneOf(c.rng, owner, owner, administrator, administrator, oneOf(c.rng, allColleagues()...))
}

func (c *colleagues) drawHeir(owner string) string {
	return oneOf(c.rng, slices.DeleteFunc([]string{"kim", "kim", "bob", "bob", administrator}, func(user string) bool { return user == owner })...)
}

func (c *colleagues) drawMostlyTrue() string { return fmt.Sprint(c.rng.IntN(5) > 0) }

// newUserRemoval runs the real command, because the client asks for the chown or the purge. Its flags are also the query of its plan.
func (c *colleagues) newUserRemoval(name, leaver string, flags url.Values) plannedCommand {
	args := []string{"rm", "--yes", leaver}
	for flag := range flags {
		args = append(args, "--"+flag+"="+flags.Get(flag))
	}

	removal := c.newCommand(administrator, name, http.MethodDelete, protocol.FillPath(protocol.PathUser, leaver)+"?"+flags.Encode())
	removal.removedUser = leaver
	removal.run = func() error {
		app := command.NewApp(command.Env{
			Stdin: http.NoBody, Stdout: io.Discard, Stderr: c.t.Output(), Getenv: func(string) string { return "" },
			DialAgent: func(ctx context.Context) (net.Conn, error) {
				return c.desk.Dial(ctx, net.JoinHostPort(c.entry.ip, socketPort))
			},
		})
		defer app.Close()

		group := usercommand.NewCommand(app)
		group.SilenceErrors, group.SilenceUsage = true, true
		group.SetArgs(args)
		return group.ExecuteContext(c.soon())
	}
	return removal
}

func (c *colleagues) drawUserRemoval() plannedCommand {
	return c.newUserRemoval("user rm", oneOf(c.rng, "kim", "bob"), nil)
}

func (c *colleagues) drawHandover() plannedCommand {
	leaver := oneOf(c.rng, "kim", "bob")
	return c.newUserRemoval("user rm --to", leaver, url.Values{"to": {c.drawHeir(leaver)}, "rename": {c.drawMostlyTrue()}})
}

func (c *colleagues) drawPurge() plannedCommand {
	return c.newPurge(oneOf(c.rng, "kim", "bob"), c.rng.IntN(4) == 0)
}

func (c *colleagues) newPurge(leaver string, cutsFarOff bool) plannedCommand {
	purge := c.newUserRemoval("user rm --purge", leaver, url.Values{"purge": {"true"}})
	purge.failsIfKeeping, purge.cutsFarOff = true, cutsFarOff
	return purge
}

// drawRole demotes an administrator, or promotes a user if root is the only administrator.
func (c *colleagues) drawRole() plannedCommand {
	var users []protocol.User
	c.must(c.request(administrator, http.MethodGet, protocol.PathUsers, &users))
	name, role := oneOf(c.rng, "kim", "bob"), "admin"
	for _, u := range users {
		if u.Role == "admin" && u.Name != administrator {
			name, role = u.Name, "user"
		}
	}
	return c.newCommand(c.drawCaller(administrator), "user role", http.MethodPost, protocol.FillPath(protocol.PathUserRole, name)+"?role="+role)
}

func (c *colleagues) newChown(user, owner string, query url.Values) plannedCommand {
	query.Set("to", c.drawHeir(owner))
	query.Set("rename", c.drawMostlyTrue())
	return c.newCommand(user, "chown", http.MethodPost, protocol.PathChown+"?"+query.Encode())
}

func (c *colleagues) drawChownFrom() plannedCommand {
	owner, kind := oneOf(c.rng, allColleagues()...), oneOf(c.rng, "", "", "container", "volume", "volume", "network", "image", "dataset")
	return c.newChown(c.drawCaller(administrator), owner, url.Values{"from": {owner}, "kind": {kind}})
}

func (c *colleagues) drawChown(kind protocol.ItemKind) plannedCommand {
	user, t := c.drawCaller(administrator), c.drawThing(kind, kind == protocol.ItemContainer && c.rng.IntN(2) == 0)
	query := url.Values{"kind": {string(kind)}, "names": {t.refFor(user)}}
	if c.rng.IntN(2) == 0 {
		query.Set("from", t.owner)
		query.Set("names", t.refFor(t.owner))
	}
	if kind == protocol.ItemDataset {
		query.Set("names", oneOf(c.rng, "", t.owner+"/", t.owner+"/")+t.version.Name)
	}
	return c.newChown(user, t.owner, query)
}

func (c *colleagues) drawDatasetRemoval() plannedCommand {
	t := c.drawThing(protocol.ItemDataset, false)
	ref := protocol.DatasetRef{Owner: oneOf(c.rng, t.owner, t.owner, ""), Name: t.version.Name, Version: oneOf(c.rng, t.version.Version, 0)}
	return c.newCommand(c.drawCaller(t.owner), "dataset rm", http.MethodDelete, protocol.FillPath(protocol.PathDataset, ref.String()))
}

func (c *colleagues) drawBackupEnd(kind protocol.ItemKind) plannedCommand {
	t := c.drawThing(kind, true)
	user := c.drawCaller(t.owner)
	ref := t.refFor(user)
	if c.rng.IntN(2) == 0 && t.backupID != "" {
		ref = t.backupID
	}
	return c.newCommand(user, "backup off", http.MethodDelete, t.backupRoute(ref)+"?force="+c.drawMostlyTrue())
}

func (c *colleagues) drawRemoval(kind protocol.ItemKind) plannedCommand {
	t := c.drawThing(kind, false)
	user := c.drawCaller(t.owner)
	removal := c.newCommand(user, "rm", http.MethodDelete, fmt.Sprintf("/%ss/%s", kind, t.refFor(user)))
	removal.failsIfInUse = kind != protocol.ItemContainer
	return removal
}

// drawPrune prunes by Docker's route, which the dry run does not limit.
func (c *colleagues) drawPrune(kind protocol.ItemKind) plannedCommand {
	user := c.drawCaller(oneOf(c.rng, "kim", "bob"))
	filters := map[string][]string{}
	switch kind {
	case protocol.ItemVolume:
		filters["all"] = []string{"true"}
	case protocol.ItemImage:
		filters["dangling"], filters["label"] = []string{"false"}, []string{"marked"}
	}
	if user == administrator && c.prunesAll {
		filters["label"] = append(filters["label"], protocol.LabelAllUsers)
	}
	route := fmt.Sprintf("/%ss/prune?filters=%s", kind, url.QueryEscape(string(must(json.Marshal(filters)))))

	return c.newCommand(user, "prune", http.MethodPost, route)
}
