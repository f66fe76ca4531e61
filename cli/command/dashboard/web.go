package dashboard

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/container"
	"ddocker/cli/platform"
	"ddocker/cli/syntax"
	"ddocker/cli/web"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// NewWeb returns the command "ddocker web".
func NewWeb(a *command.App) *cobra.Command {
	var port int
	var noBrowser bool
	c := &cobra.Command{
		Use:   "web [OPTIONS]",
		Short: "Show the cluster in a browser",
		Long: "Serve a page on this machine's localhost, until Ctrl-C: free GPUs, the queue, your quota, and your " +
			"containers with their logs, terminals and ports. You can also create containers there.\n\n" +
			"The page acts as you, and its address contains the access key. Do not share the address.",
		Example:           "  ddocker web\n  ssh -t -L 8700:127.0.0.1:8700 gpu1 ddocker web --port 8700",
		Args:              syntax.Named(0, 0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return runWeb(c.Context(), a, port, !noBrowser) },
	}
	c.Flags().IntVarP(&port, "port", "p", 0, "Serve the page on this port (default: any free port)")
	c.Flags().BoolVar(&noBrowser, "no-browser", false, "Only print the address")
	return c
}

func runWeb(ctx context.Context, a *command.App, port int, browse bool) error {
	if port < 0 || port > 65535 {
		return fmt.Errorf("invalid --port %d: write a number up to 65535", port)
	}
	cfg, err := webConfig(a)
	if err != nil {
		return err
	}
	soon, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
	defer cancel()
	first, err := cfg.Send(soon, http.MethodGet, protocol.PathNow, nil)
	if err != nil {
		return err
	}
	first.Body.Close()
	l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return fmt.Errorf("cannot use port %d of this machine (%w): leave out --port to get a free port", port, errors.Unwrap(err))
	}
	server := web.New(ctx, cfg)
	address, once := server.Addresses(l.Addr())
	fmt.Fprintln(a.Stdout, address)
	fmt.Fprintln(a.Stderr, "The page is at this address until you press Ctrl-C. It acts as you, so do not share the address.")
	if ssh := strings.Fields(a.Getenv("SSH_CONNECTION")); len(ssh) == 4 && port == 0 {
		fmt.Fprintf(a.Stderr, "To see it on your own machine, run there: ssh -N -L %d:%s -p %s %s\n", l.Addr().(*net.TCPAddr).Port, l.Addr(), ssh[3], advice.Shell(container.UserName(a)+"@"+ssh[2]))
	}
	if browse {
		go openBrowser(a, once)
	}
	return server.Serve(ctx, l)
}

// openBrowser shows an address, if the user has a desktop or names a browser.
func openBrowser(a *command.App, address string) {
	command := a.System.FindBrowser(a.Getenv)
	if named, err := exec.LookPath(a.Getenv("BROWSER")); err == nil {
		command = []string{named}
	}
	if command == nil {
		return
	}
	browser := exec.Command(command[0], append(command[1:], address)...)
	platform.Detach(browser) // Ctrl-C must not close the user's other tabs
	if err := browser.Run(); err != nil {
		fmt.Fprintf(a.Stderr, "Could not start a browser (%s): open the address yourself.\n", err)
	}
}

func webConfig(a *command.App) (web.Config, error) {
	ways, err := container.ConnectAccess(a)
	if err != nil {
		return web.Config{}, err
	}
	cluster, err := a.Connect()
	if err != nil {
		return web.Config{}, err
	}
	var door knocker
	return web.Config{
		Cluster: ways, News: a.Stderr, DismissedFile: filepath.Join(a.OwnDir(), "dismissed"),
		Send: func(ctx context.Context, method, path string, query url.Values) (*http.Response, error) {
			var answer *http.Response
			err := door.knock(func() (err error) {
				answer, err = cluster.Send(ctx, method, path, query, nil)
				return err
			})
			return answer, err
		},
		Status: func(err error) int {
			if refusal, ok := errors.AsType[*apiclient.APIError](err); ok {
				return refusal.Status
			}
			return http.StatusBadGateway
		},
		Kind: apiclient.RefusalKind,
		Plan: cluster.Plan, Records: cluster.Records, ExpandJobs: cluster.ExpandJobs,
		Why: func(ctx context.Context, f web.Form) (any, error) { return whyByForm(ctx, a, *cluster, f) },
		Move: func(ctx context.Context, name string, f web.MoveForm) (protocol.MovePlan, error) {
			r, err := readMoveForm(f)
			if err != nil {
				return protocol.MovePlan{}, err
			}
			var terms url.Values
			if f.Seal != "" {
				terms = url.Values{protocol.QueryPlan: {f.Seal}}
			}
			return (&container.Mover{Cluster: cluster, Name: name}).Ask(ctx, r, terms)
		},
		ChangeJob: func(ctx context.Context, name string, f web.JobForm) error {
			return changeJobByForm(ctx, cluster, name, f)
		},
		Create: func(ctx context.Context, f web.Form, news, warnings io.Writer) error {
			return createByForm(ctx, a, cluster, f, news, warnings)
		},
	}, nil
}

// knocker sends the requests of a view that asks each second. Once the cluster does not know the user, it asks
// ever more seldom, because each such refusal is in the audit log.
type knocker struct {
	mu          sync.Mutex // guards the fields below
	refusal     error
	first, next time.Time // of the first refusal in a row, and of the next try
}

const longestKnockPause = 10 * time.Minute

func (k *knocker) knock(send func() error) error {
	k.mu.Lock()
	err, next := k.refusal, k.next
	k.mu.Unlock()
	if err != nil && time.Now().Before(next) {
		return err
	}
	err = send()
	k.mu.Lock()
	defer k.mu.Unlock()
	if refusal, ok := errors.AsType[*apiclient.APIError](err); !ok || refusal.Status != http.StatusUnauthorized {
		k.refusal = nil
		return err
	}
	if k.refusal == nil {
		k.first = time.Now()
	}
	k.refusal, k.next = err, time.Now().Add(min(time.Since(k.first), longestKnockPause))
	return err
}
