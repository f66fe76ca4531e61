package container

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"ddocker/cli/access"
	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
)

// NewForward returns the command "ddocker forward".
func NewForward(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:   "forward CONTAINER [[LOCAL:]PORT...]",
		Short: "Forward a container's ports to this machine",
		Long: "Forward TCP ports of a container to localhost on this machine, until you press Ctrl-C. The ports need not be published, " +
			"and the container needs no network. The local ports stay open while the container or an agent restarts.\n\n" +
			"If you name no port, forward every port on which the container listens, and print Jupyter's address with its token. " +
			"If LOCAL is 0, any free port is used. On Linux, only you and root can connect to the local ports.",
		Example:           "  ddocker forward nb\n  ddocker forward db 15432:5432",
		Args:              syntax.Named(1, -1, 1),
		ValidArgsFunction: completion.Names(a, 1, completion.RunningNames),
		RunE: func(c *cobra.Command, args []string) error {
			var mappings []access.Mapping
			for _, text := range args[1:] {
				m, err := access.ParseMapping(text)
				if err != nil {
					return err
				}
				mappings = append(mappings, m)
			}
			cluster, err := ConnectAccess(a)
			if err != nil {
				return err
			}
			return access.Forward(c.Context(), cluster, strings.TrimPrefix(args[0], "/"), mappings, a.Stdout, a.Stderr)
		},
	}
}

// NewSSH returns the command "ddocker ssh".
func NewSSH(a *command.App) *cobra.Command {
	var install, uninstall, anyCase bool
	var host string
	c := &cobra.Command{
		Use:   "ssh --install | --uninstall",
		Short: "Set up ssh, scp and editors to reach containers as NAME.ddocker",
		Long: "Let ssh, scp, sftp, rsync, git and VS Code reach each of your running containers as the host NAME.ddocker. " +
			"The container needs no sshd, no key and no port. To log in as another user of the container, use USER@NAME.ddocker.\n\n" +
			"--install adds one line to ~/.ssh/config. If -H is given, ssh always uses that agent.",
		Example: "  ddocker ssh --install\n  ssh nb.ddocker\n  scp data.csv nb.ddocker:/data\n" +
			"  code --remote ssh-remote+nb.ddocker /workspace",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 0 || install && uninstall || (install || uninstall) == (host != "") {
				return syntax.UsageError{Command: c, Code: 1, Message: `run "ddocker ssh --install" once, and then "ssh NAME.ddocker"`}
			}
			return nil
		},
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, _ []string) error {
			home := a.Home()
			switch {
			case !filepath.IsAbs(home):
				return fmt.Errorf("cannot find ~/.ssh: set %s to your home directory", a.System.HomeVariable())
			case install:
				return InstallSSH(c.Context(), a, home)
			case uninstall:
				err := access.Uninstall(home)
				if err == nil {
					fmt.Fprintln(a.Stdout, "ssh no longer knows the hosts NAME.ddocker")
				}
				return err
			}
			// Some editors run ssh's ProxyCommand without a shell, and leave the quotes.
			name := strings.TrimSuffix(strings.Trim(host, "'"), ".ddocker")
			cluster, err := ConnectAccess(a)
			if err = errors.Join(err, syntax.Named(1, 1, 1)(c, []string{name})); err != nil {
				return err
			}
			if anyCase {
				if name, err = cluster.FindAnyCase(c.Context(), name); err != nil {
					return err
				}
			}
			return access.ServeSSH(c.Context(), cluster, name, home, a.Stdin, console.Raw(a.Stdout), console.Raw(a.Stderr))
		},
	}
	c.Flags().BoolVar(&install, "install", false, "Add the hosts NAME.ddocker to your ssh configuration")
	c.Flags().BoolVar(&uninstall, "uninstall", false, "Remove the hosts NAME.ddocker from your ssh configuration")
	c.Flags().StringVar(&host, "stdio", "", "Serve this `container` on standard input and output; ssh runs this")
	c.Flags().BoolVar(&anyCase, "any-case", false, "With --stdio: ignore the case of the container's name")
	return c
}

// InstallSSH writes this program's whole path into the settings: editors often have another PATH.
func InstallSSH(ctx context.Context, a *command.App, home string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if link, err := exec.LookPath("ddocker"); err == nil {
		if target, _ := filepath.EvalSymlinks(link); target == self {
			self = link // it stays when an upgrade moves the program
		}
	}
	command := []string{self}
	if a.Host != "" {
		if _, err := a.Hosts(); err != nil {
			return err
		}
		command = append(command, "-H", a.Host)
	}
	aliases, err := access.Install(ctx, a.System, home, append(command, "ssh"))
	if err != nil {
		return err
	}
	aliasInclude := access.AliasInclude
	if other := a.System.OtherHome(a.Getenv); other != "" {
		if err := access.IncludeByPath(home); err != nil {
			return err
		}
		aliasInclude = access.FormatInclude(home, "alias")
		a.Warn(fmt.Sprintf("HOME (%s) is not your Windows profile (%s). Windows' ssh is set up, but Git's ssh reads its configuration from HOME: "+
			"use Windows' ssh for NAME.ddocker", other, home))
	}
	if !aliases {
		fmt.Fprintf(a.Stderr, "Optional: if you add a Host entry for a container to ~/.ssh/config, end the entry with: %s\n", aliasInclude)
	}
	fmt.Fprintln(a.Stdout, `ssh now reaches your containers: try "ssh NAME.ddocker"`)
	return nil
}

// ConnectAccess connects to the cluster for port forwarding, ssh and the page's terminals.
func ConnectAccess(a *command.App) (access.Cluster, error) {
	c, err := a.Connect()
	if err != nil {
		return access.Cluster{}, err
	}
	explain := func(ctx context.Context, container string) string {
		line, _ := explainStop(ctx, c, container)
		return line
	}
	return access.Cluster{Docker: c.Docker, Open: c.OpenRaw, Describe: command.Describe, ExplainStop: explain, Lasting: func(err error) bool {
		refusal, ok := errors.AsType[*apiclient.APIError](err)
		return errdefs.IsUnauthorized(err) || ok && refusal.Status == http.StatusForbidden
	}}, nil
}
