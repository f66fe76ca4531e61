package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/docker/go-units"
	"github.com/google/shlex"
	"github.com/moby/moby/api/types/container"
	"github.com/spf13/cobra"

	"ddocker/cli/platform"
	"ddocker/cli/web"
	"ddocker/protocol"
)

func newWeb(a *app) *cobra.Command {
	var port int
	var noBrowser bool
	c := &cobra.Command{
		Use:   "web [OPTIONS]",
		Short: "Show the cluster in a browser",
		Long: "Serve a page on this machine's localhost, until Ctrl-C: free GPUs, the line, your containers with " +
			"their logs, terminals and ports, and who uses the rest.\n\n" +
			"The page acts as you. Its address contains its key: keep it to yourself.",
		Example:           "  ddocker web\n  ssh -t -L 8700:127.0.0.1:8700 gpu1 ddocker web --port 8700",
		Args:              named(0, 0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return a.web(c.Context(), port, !noBrowser) },
	}
	c.Flags().IntVarP(&port, "port", "p", 0, "Port of the page, instead of any free one")
	c.Flags().BoolVar(&noBrowser, "no-browser", false, "Only print the address")
	return c
}

func (a *app) web(ctx context.Context, port int, browse bool) error {
	if port < 0 || port > 65535 {
		return fmt.Errorf("invalid --port %d: write a number up to 65535", port)
	}
	cfg, err := a.webConfig()
	if err != nil {
		return err
	}
	soon, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	first, err := cfg.Send(soon, http.MethodGet, protocol.PathNow, nil)
	if err != nil {
		return err
	}
	first.Body.Close()
	l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return fmt.Errorf("cannot use port %d of this machine (%w): without --port, a free one is taken", port, errors.Unwrap(err))
	}
	server := web.New(ctx, cfg)
	address, once := server.Addresses(l.Addr())
	fmt.Fprintln(a.Stdout, address)
	fmt.Fprintln(a.Stderr, "The page is at this address until Ctrl-C. It acts as you: keep the address to yourself.")
	if ssh := strings.Fields(a.Getenv("SSH_CONNECTION")); len(ssh) == 4 && port == 0 {
		fmt.Fprintf(a.Stderr, "To see it on your own machine, run there: ssh -N -L %d:%s -p %s %s\n", l.Addr().(*net.TCPAddr).Port, l.Addr(), ssh[3], shellWord(a.userName()+"@"+ssh[2]))
	}
	if browse {
		go a.openBrowser(once)
	}
	return server.Serve(ctx, l)
}

// openBrowser shows an address, if the user has a desktop or names a browser.
func (a *app) openBrowser(address string) {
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
		fmt.Fprintf(a.Stderr, "No browser has started (%s): open the address yourself.\n", err)
	}
}

func (a *app) webConfig() (web.Config, error) {
	ways, err := a.wayIn()
	if err != nil {
		return web.Config{}, err
	}
	cluster, err := a.connect()
	if err != nil {
		return web.Config{}, err
	}
	var door knocker
	return web.Config{
		Cluster: ways, News: a.Stderr,
		Send: func(ctx context.Context, method, path string, query url.Values) (*http.Response, error) {
			var answer *http.Response
			err := door.knock(func() (err error) {
				answer, err = cluster.send(ctx, method, path, query, nil)
				return err
			})
			if refusalKind(err) == protocol.KindNoRoute {
				err = errOldAgent
			}
			return answer, err
		},
		Status: func(err error) int {
			if refusal, ok := errors.AsType[*apiError](err); ok {
				return refusal.status
			}
			return http.StatusBadGateway
		},
		Kind: refusalKind,
		Why:  func(ctx context.Context, f web.Form) (any, error) { return a.whyByForm(ctx, *cluster, f) },
		Move: func(ctx context.Context, name string, f web.MoveForm) (protocol.MovePlan, error) {
			r, err := readMoveForm(f)
			if err != nil {
				return protocol.MovePlan{}, err
			}
			return (&mover{cluster: cluster, name: name}).ask(ctx, r, nil)
		},
		Create: func(ctx context.Context, f web.Form, news, warnings io.Writer) error {
			return a.createByForm(ctx, cluster, f, news, warnings)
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
	if refusal, ok := errors.AsType[*apiError](err); !ok || refusal.status != http.StatusUnauthorized {
		k.refusal = nil
		return err
	}
	if k.refusal == nil {
		k.first = time.Now()
	}
	k.refusal, k.next = err, time.Now().Add(min(time.Since(k.first), longestKnockPause))
	return err
}

// formOptions returns the flags of create that a form stands for. It does without docker's flags, whose memory
// cobra never frees.
func formOptions(f web.Form) (*createOptions, error) {
	o := &createOptions{image: f.Image, ports: firstOf(f.Ports, "0"), name: f.Name, sized: f.CPUs+f.Memory+f.GPUs != ""}
	o.serviceType, o.patience = f.Type, patience{wait: f.Wait, detach: true, time: f.Time}
	h := &container.HostConfig{}
	o.request.Config, o.request.HostConfig = &container.Config{Tty: true, OpenStdin: true}, h
	if _, err := numberBelow(protocol.MaxPorts+1, 0)(o.ports); err != nil {
		return nil, fmt.Errorf("invalid ports: %w", err)
	}
	if f.CPUs != "" {
		cpus, err := strconv.ParseFloat(f.CPUs, 64)
		if err != nil || !(cpus > 0 && cpus <= 1<<20) {
			return nil, fmt.Errorf("invalid cpus %q: write a number such as 4 or 0.5", f.CPUs)
		}
		h.NanoCPUs = int64(math.Round(cpus * 1e9))
	}
	if f.Memory != "" {
		if h.Memory, _ = units.RAMInBytes(f.Memory); h.Memory <= 0 { // -1 after an error
			return nil, fmt.Errorf("invalid memory %q: write a size such as 512m or 64g", f.Memory)
		}
	}
	if f.GPUs != "" {
		requests, err := parseGPUs(strings.ReplaceAll(f.GPUs, "'", "")) // why's advice has quotes for a shell
		if err != nil {
			return nil, fmt.Errorf("invalid GPUs: %w", err)
		}
		for _, one := range requests {
			if one.count != 0 || len(one.devices) > 0 {
				h.DeviceRequests = append(h.DeviceRequests, one.device())
			}
		}
	}
	return o, nil
}

// readMoveForm returns the request that a form stands for. What it leaves empty stays as it is.
func readMoveForm(f web.MoveForm) (protocol.MoveRequest, error) {
	r := protocol.MoveRequest{Host: f.Host, Type: f.Type, Start: f.Start, DryRun: f.DryRun}
	unlessZero := func(text string) string { // create takes no 0, which here means no limit
		if text == "0" {
			return ""
		}
		return text
	}
	o, err := formOptions(web.Form{CPUs: unlessZero(f.CPUs), Memory: unlessZero(f.Memory)})
	if err != nil {
		return r, err
	}
	if f.CPUs != "" {
		r.NanoCPUs = &o.request.HostConfig.NanoCPUs
	}
	if f.Memory != "" {
		r.Memory = &o.request.HostConfig.Memory
	}
	if f.GPUs != "" {
		if r.GPUs, err = parseNewGPUs(f.GPUs); err != nil {
			return r, fmt.Errorf("invalid GPUs: %w", err)
		}
	}
	return r, nil
}

// whyByForm takes a copy of the connection, because whyNew changes it.
func (a *app) whyByForm(ctx context.Context, cluster connection, f web.Form) (*protocol.Explanation, error) {
	o, err := formOptions(f)
	if err != nil {
		return nil, err
	}
	o.command = []string{"true"}
	x := &protocol.Explanation{}
	if o.image != "" && a.whyNew(ctx, new(cluster), new(*o), x) == nil {
		return x, nil
	}
	o.image = anyImage // the name may be half typed
	return x, a.whyNew(ctx, &cluster, o, x)
}

func (a *app) createByForm(ctx context.Context, cluster *connection, f web.Form, news, warnings io.Writer) error {
	o, err := formOptions(f)
	if err != nil {
		return err
	}
	if o.image == "" || o.name == "" {
		return errors.New("a container needs an image and a name")
	}
	if o.command, err = shlex.Split(f.Command); err != nil {
		return errors.New("the command has a quote that is not closed, or ends with a backslash")
	}
	page := *a
	page.Stdin, page.Stderr, page.warnings = strings.NewReader(""), news, warnings // no questions on the terminal
	err = page.launch(ctx, cluster, o, io.Discard)
	if full, ok := errors.AsType[adviseWait](err); ok {
		return errors.New(describe(full.refusal) + `. Tick "Stand in line" to wait for room`)
	}
	return err
}
