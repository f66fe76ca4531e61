package user

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/login"
	"ddocker/cli/console"
	"ddocker/cli/platform"
	"ddocker/cli/syntax"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// unfitForFile matches the characters of a user's name that a shell or a laptop's file system would mind.
var unfitForFile = regexp.MustCompile(`[^\pL\pM\pN_.@+-]`)

// NewCommand returns the command "ddocker user".
func NewCommand(a *command.App) *cobra.Command {
	role, out, life := "user", "", 365*24*time.Hour
	add := &cobra.Command{
		Use:   "add [OPTIONS] NAME",
		Short: "Add a user, or create another login file",
		Long: "Add a user, and write a login file that works from any machine. The file is a docker context with a client certificate. " +
			"Anyone who has the file can act as the user, until you run \"ddocker user rm\" or \"ddocker user keys revoke\".\n\n" +
			"If the user exists already, the command only creates another certificate.",
		Example:           "  ddocker user add alice -o alice.tar\n  ddocker login alice.tar\n  docker context import ddocker alice.tar",
		Args:              syntax.Arguments(1, 1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, args []string) error { return addUser(a, c, args[0], role, out, life) },
	}
	add.Flags().StringVar(&role, "role", role, "\"user\", or \"admin\", who can change everyone's objects")
	add.Flags().StringVarP(&out, "output", "o", "", "File to write, \"-\" for standard output (default NAME.ddocker.tar on a terminal, else \"-\")")
	add.Flags().DurationVar(&life, "life", life, "How long the certificate is valid, such as 30d or 2y")
	return syntax.NewGroup("user", "Manage the users of the cluster", add, newUserList(a), newUserInspect(a), newUserRemove(a), newUserRole(a), newUserKeys(a))
}

func newUserRole(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "role [OPTIONS] NAME user|admin", Short: "Change the role of a user",
		Long: "Change the role of a user. A user with an account on this host does not have to be added first.",
		Args: syntax.Arguments(2, 2), ValidArgsFunction: completion.Names(a, 1, completion.UserNames),
	}
	review := approval.AddFlags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		cluster, err := a.Connect()
		if err != nil {
			return err
		}

		path, query := protocol.FillPath(protocol.PathUserRole, args[0]), url.Values{"role": {args[1]}}
		verdict, err := review.Review(c.Context(), a, cluster, apiclient.Planned(http.MethodPost, path, query))
		if verdict.IsApproved {
			_, err = cluster.Read(c.Context(), http.MethodPost, path, verdict.Expect(query), nil)
		}
		return err
	}
	return c
}

func addUser(a *command.App, c *cobra.Command, name, role, out string, life time.Duration) error {
	if out == "" && console.IsTerminal(a.Stdout) {
		out = unfitForFile.ReplaceAllString(name, "_") + ".ddocker.tar"
	}
	file, err := newFile(out) // first, because a user whose file cannot be written would be of no use
	if err != nil {
		return err
	}
	defer file.discard()
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	_, err = cluster.Read(c.Context(), http.MethodPost, protocol.PathUsers, url.Values{"name": {name}, "role": {role}}, nil)
	var refused *apiclient.APIError
	if there := errors.As(err, &refused) && refused.Status == http.StatusConflict; there && c.Flags().Changed("role") {
		return fmt.Errorf("%w: to change the role, run \"ddocker user role %s %s\"", err, advice.Shell(name), role)
	} else if err != nil && !there {
		return err
	}
	archive, err := certify(c.Context(), cluster, name, life)
	if err != nil {
		return err
	}
	if file == nil {
		_, err = console.Raw(a.Stdout).Write(archive)
		return err
	}
	if err := file.keep(archive); err != nil {
		return err
	}
	fmt.Fprintf(a.Stdout, "Wrote %s, which logs in as %s for %s. On the user's machine, run:\n  ddocker login %s    or, with plain docker: docker context import %s %s\n",
		out, name, units.HumanDuration(life), advice.Shell(out), login.ContextName, advice.Shell(out))
	return nil
}

// certify creates a new certificate for a user, and returns the archive of a docker context with
// it.
func certify(ctx context.Context, cluster *apiclient.Connection, name string, life time.Duration) ([]byte, error) {
	key, err := login.NewUserKey()
	if err != nil {
		return nil, err
	}
	cert, secret, err := key.SelfSign(name, time.Now().Add(life))
	if err != nil {
		return nil, err
	}
	var response protocol.AddedKey
	path := protocol.FillPath(protocol.PathAddKey, name)
	if err := cluster.Decode(ctx, http.MethodPost, path, url.Values{"hash": {key.Hash}, "life": {life.String()}}, &response); err != nil {
		return nil, err
	}
	if len(response.Addresses) == 0 {
		return nil, errors.New("the cluster does not know the address of any host yet: try again in a moment")
	}
	for i, address := range response.Addresses {
		response.Addresses[i] = "tcp://" + address
	}
	return login.ContextArchive(response.Addresses, []byte(response.CA), cert, secret)
}

// secretFile is a file that only its owner can read. It gets its name when it is complete.
type secretFile struct {
	*os.File
	name string
}

// newFile creates a temporary file next to name. It returns nil if the output goes to standard
// output.
func newFile(name string) (*secretFile, error) {
	if name == "" || name == "-" {
		return nil, nil
	}
	if real, err := filepath.EvalSymlinks(name); err == nil {
		name = real // a link stays one: what it leads to is replaced
	}
	if is, err := os.Stat(name); err == nil && !is.Mode().IsRegular() { // such as /dev/stdout, which must stay what it is
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		return &secretFile{f, name}, err
	}
	f, err := platform.CreatePrivateTemp(filepath.Dir(name))
	if err != nil {
		var why *os.PathError // err names the temporary file, which the user does not know
		errors.As(err, &why)
		return nil, fmt.Errorf("write %s: %w", name, why.Err)
	}
	return &secretFile{f, name}, nil
}

func (f *secretFile) keep(text []byte) error {
	_, err := f.Write(text)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if f.Name() == f.name {
		return nil
	}
	return os.Rename(f.Name(), f.name)
}

// discard removes the temporary file, unless keep has renamed it.
func (f *secretFile) discard() {
	if f != nil {
		f.Close() // fails after keep, which has closed it
		if f.Name() != f.name {
			os.Remove(f.Name())
		}
	}
}
