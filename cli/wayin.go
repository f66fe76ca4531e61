package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"ddocker/cli/wayin"
	"ddocker/protocol"
)

func newForward(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "forward CONTAINER [[LOCAL:]PORT...]",
		Short: "Forward a container's ports to this machine",
		Long: "Forward TCP ports of a container to localhost on this machine, until you press Ctrl-C. The ports need not be published, " +
			"and the container needs no network. The local ports stay open while the container or an agent restarts.\n\n" +
			"If you name no port, forward every port on which the container listens, and print Jupyter's address with its token. " +
			"If LOCAL is 0, any free port is used. On Linux, only you and root can connect to the local ports.",
		Example:           "  ddocker forward nb\n  ddocker forward db 15432:5432",
		Args:              named(1, -1, 1),
		ValidArgsFunction: a.completeNames(1, runningNames),
		RunE: func(c *cobra.Command, args []string) error {
			var mappings []wayin.Mapping
			for _, text := range args[1:] {
				m, err := wayin.ParseMapping(text)
				if err != nil {
					return err
				}
				mappings = append(mappings, m)
			}
			cluster, err := a.wayIn()
			if err != nil {
				return err
			}
			return wayin.Forward(c.Context(), cluster, strings.TrimPrefix(args[0], "/"), mappings, a.Stdout, a.Stderr)
		},
	}
}

func newSSH(a *app) *cobra.Command {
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
				return usageError{c, 1, `run "ddocker ssh --install" once, and then "ssh NAME.ddocker"`}
			}
			return nil
		},
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, _ []string) error {
			home := a.home()
			switch {
			case !filepath.IsAbs(home):
				return fmt.Errorf("cannot find ~/.ssh: set %s to your home directory", a.System.HomeVariable())
			case install:
				return a.installSSH(c.Context(), home)
			case uninstall:
				err := wayin.Uninstall(home)
				if err == nil {
					fmt.Fprintln(a.Stdout, "ssh no longer knows the hosts NAME.ddocker")
				}
				return err
			}
			// Some editors run ssh's ProxyCommand without a shell, and leave the quotes.
			name := strings.TrimSuffix(strings.Trim(host, "'"), ".ddocker")
			cluster, err := a.wayIn()
			if err = errors.Join(err, named(1, 1, 1)(c, []string{name})); err != nil {
				return err
			}
			if anyCase {
				if name, err = cluster.FindAnyCase(c.Context(), name); err != nil {
					return err
				}
			}
			return wayin.ServeSSH(c.Context(), cluster, name, home, a.Stdin, raw(a.Stdout), raw(a.Stderr))
		},
	}
	c.Flags().BoolVar(&install, "install", false, "Add the hosts NAME.ddocker to your ssh configuration")
	c.Flags().BoolVar(&uninstall, "uninstall", false, "Remove the hosts NAME.ddocker from your ssh configuration")
	c.Flags().StringVar(&host, "stdio", "", "Serve this `container` on standard input and output; ssh runs this")
	c.Flags().BoolVar(&anyCase, "any-case", false, "With --stdio: ignore the case of the container's name")
	return c
}

// installSSH writes this program's whole path into the settings: editors often have another PATH.
func (a *app) installSSH(ctx context.Context, home string) error {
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
	if a.host != "" {
		if _, err := a.hosts(); err != nil {
			return err
		}
		command = append(command, "-H", a.host)
	}
	aliases, err := wayin.Install(ctx, a.System, home, append(command, "ssh"))
	if err != nil {
		return err
	}
	aliasInclude := wayin.AliasInclude
	if other := a.System.OtherHome(a.Getenv); other != "" {
		if err := wayin.IncludeByPath(home); err != nil {
			return err
		}
		aliasInclude = wayin.FormatInclude(home, "alias")
		a.warn(fmt.Sprintf("HOME (%s) is not your Windows profile (%s). Windows' ssh is set up, but Git's ssh reads its configuration from HOME: "+
			"use Windows' ssh for NAME.ddocker", other, home))
	}
	if !aliases {
		fmt.Fprintf(a.Stderr, "Optional: if you add a Host entry for a container to ~/.ssh/config, end the entry with: %s\n", aliasInclude)
	}
	fmt.Fprintln(a.Stdout, `ssh now reaches your containers: try "ssh NAME.ddocker"`)
	return nil
}

func (a *app) wayIn() (wayin.Cluster, error) {
	c, err := a.connect()
	if err != nil {
		return wayin.Cluster{}, err
	}
	explainStop := func(ctx context.Context, container string) string {
		line, _ := c.explainStop(ctx, container)
		return line
	}
	return wayin.Cluster{Docker: c.docker, Open: c.openRaw, Describe: describe, ExplainStop: explainStop, Lasting: func(err error) bool {
		refusal, ok := errors.AsType[*apiError](err)
		return errdefs.IsUnauthorized(err) || ok && refusal.status == http.StatusForbidden
	}}, nil
}

// errOldAgent stands for a route that the agent does not know.
var errOldAgent = errors.New(`the agent that you use is too old for this, or is a plain Docker Engine: see "ddocker version", or name another agent with -H HOST`)

// openRaw sends a request whose connection becomes a raw stream.
func (c *connection) openRaw(ctx context.Context, path string, query url.Values) (wayin.Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	target := url.URL{Scheme: "http", Host: agentName, Path: path, RawQuery: query.Encode()}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, target.String(), nil)
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{"User-Agent": {c.name}, "Connection": {"Upgrade"}, "Upgrade": {"tcp"}}
	answer, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	if stream, ok := answer.Body.(wayin.Stream); ok {
		return stream, nil
	}
	defer answer.Body.Close()
	if err = readRefusal(answer); refusalKind(err) == protocol.KindNoRoute {
		err = errOldAgent
	}
	return nil, err
}
