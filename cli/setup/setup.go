package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os/exec"
	"strings"
	"sync"
	"text/tabwriter"

	"golang.org/x/sync/errgroup"
)

// atOnce is the number of hosts that are worked on at a time. A jump host's sshd drops some of more
// than ten logins at once.
const atOnce = 8

// Options say what Run does.
type Options struct {
	File      string // name of info.json
	Text      []byte // its content
	Hosts     []Host // its hosts, the master first
	Upgrade   bool
	Remove    string // a host
	Uninstall bool
	Force     bool // remove it even if it has containers; uninstall even if hosts are left out
	DryRun    bool
	// PrintPlan, unless it is nil, prints each host of the plan in place of the table.
	PrintPlan func(PlanRow) error
	Packages  string // a directory of "make packages", or empty

	Version   string
	Packaging fs.FS // install.sh and the files that it needs

	Tables, Progress io.Writer
	// Confirm asks whether to go on; usual is the answer to suggest.
	Confirm func(ctx context.Context, usual bool) (bool, error)
	// Password asks for the password for sudo; again is set after a wrong one.
	Password func(ctx context.Context, login string, again bool) (string, error)
}

// run is one call of Run.
type run struct {
	Options
	release   *release
	connector connector
	all       []*target
	sponsor   *target
	// findCaller is called after the look at the hosts.
	findCaller func() caller
	printing   sync.Mutex
}

// Run looks at the hosts, shows what it will do, asks, and does it. It returns an error unless every
// host is as wanted in the end.
func Run(ctx context.Context, o Options) error {
	r, err := newRun(o, startSSH)
	if err != nil {
		return err
	}
	if _, err := exec.LookPath("ssh"); err != nil {
		return errors.New("setup needs the program ssh: install OpenSSH's client")
	}
	if r.release, err = readRelease(o); err != nil {
		return err
	}
	return r.perform(ctx)
}

func newRun(o Options, open opener) (*run, error) {
	all, err := targets(o.Hosts)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", o.File, err)
	}
	return &run{Options: o, all: all, findCaller: findCaller, connector: connector{open: open, ask: o.Password, passwords: map[string]string{}}}, nil
}

// perform does the work of [Run], with r.release.
func (r *run) perform(ctx context.Context) (err error) {
	defer r.hangUp()
	fmt.Fprintf(r.Progress, "Looking at %s\n", names(r.all))
	each(r.all, func(t *target) error { r.look(ctx, t); return nil })
	if r.Remove != "" {
		return r.remove(ctx)
	}
	if r.Uninstall {
		return r.uninstall(ctx)
	}
	r.sponsor, err = decide(r.all, r.release, r.Upgrade)
	if err == nil && r.Upgrade {
		err = r.checkLeftOut()
	}
	if err == nil {
		r.planAdmins(r.findCaller())
		for _, warning := range r.planClients() {
			fmt.Fprintln(r.Progress, warning)
		}
	}
	if agreed, err := r.propose(ctx, r.all, err); !agreed {
		if err == nil {
			r.adviseOnNetworks(ctx)
		}
		return cmp.Or(err, r.outcome())
	}
	err = r.build(ctx)
	if err == nil && r.Upgrade {
		err = r.upgrade(ctx)
	}
	if err == nil {
		r.copyClients(ctx)
		r.adviseOnNetworks(ctx)
	}
	if ctx.Err() != nil {
		fmt.Fprintln(r.Progress, "Interrupted. Run the same command again to continue.")
		return ctx.Err()
	}
	r.report()
	if err == nil {
		fmt.Fprintf(r.Tables, "Try: ssh %s ddocker nodes\n", r.sponsor.login())
	}
	return cmp.Or(err, r.outcome())
}

func targets(hosts []Host) (all []*target, err error) {
	seen := map[string]*target{}
	for _, h := range hosts {
		h = Host{strings.TrimSpace(h.Host), strings.TrimSpace(h.User)}
		if err := h.check(); err != nil {
			return nil, err
		}
		if t := seen[h.Host]; t != nil { // many files list the master as a worker, too
			t.User = cmp.Or(t.User, h.User)
			continue
		}
		seen[h.Host] = &target{Host: h}
		all = append(all, seen[h.Host])
	}
	if len(all) == 0 {
		return nil, errors.New(`there are no hosts in "master" and "workers": "ddocker config template" prints an example`)
	}
	return all, nil
}

func (r *run) look(ctx context.Context, t *target) {
	if t.session, t.unseen = r.connector.connect(ctx, t.Host); t.unseen != nil {
		return
	}
	var said string
	if said, t.unseen = t.do(ctx, "look", t.machine(), t.port()); t.unseen == nil {
		t.facts, t.unseen = parseFacts(said)
	}
}

func (r *run) hangUp() {
	each(r.all, func(t *target) error {
		if t.session != nil {
			t.close()
		}
		return nil
	})
}

// propose shows the plan, and reports whether to carry it out. Obstacle is why that is impossible.
func (r *run) propose(ctx context.Context, hosts []*target, obstacle error) (bool, error) {
	if ctx.Err() != nil {
		return false, ctx.Err()
	}
	if err := r.showPlan(hosts); err != nil {
		return false, err
	}
	if admins := r.listAdmins(); admins != nil {
		fmt.Fprintln(r.Progress, "Besides root, these accounts will administer the cluster: "+strings.Join(admins, ", "))
	}
	r.explainExisting(hosts)
	builds := r.Remove == "" && !r.Uninstall
	for _, t := range hosts {
		if lack := t.gpusLack(); lack != "" && builds {
			r.say(t, "%s", lack)
		}
		for _, warning := range t.warnings {
			r.say(t, "WARNING: %s", warning)
		}
	}
	harmless := builds
	for _, t := range hosts {
		if warning := t.reloadWarning(r.release); warning != "" && obstacle == nil {
			r.say(t, "%s", warning)
			harmless = false
		}
	}
	if obstacle != nil || r.DryRun {
		return false, obstacle
	}
	if len(those(hosts, keep, refuse)) == len(hosts) && first(hosts, getsClients) == nil {
		if r.outcome() == nil && !r.Uninstall {
			fmt.Fprintln(r.Progress, `Nothing to do. Changed settings take effect with "ddocker config apply".`)
		}
		return false, nil
	}
	agreed, err := r.Confirm(ctx, harmless)
	if err == nil && !agreed {
		err = errors.New("nothing was changed")
	}
	return err == nil, err
}

// PlanRow is what setup has found on a host, and will do there.
type PlanRow struct {
	Host, System, Docker, GPUs, Will string
	IsRefused, WillChange            bool
}

func (r *run) showPlan(hosts []*target) error {
	if r.PrintPlan == nil {
		r.table(hosts, "HOST\tSYSTEM\tDOCKER\tGPUS\tWILL", func(t *target) []string {
			return []string{t.String(), t.system, t.docker, t.models(), t.will}
		})
		return nil
	}
	for _, t := range hosts {
		changes := t.action != keep && t.action != refuse || getsClients(t)
		if err := r.PrintPlan(PlanRow{t.String(), t.system, t.docker, t.models(), t.will, t.action == refuse, changes}); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) report() {
	r.table(r.all, "\nHOST\tDID", func(t *target) []string { return []string{t.String(), cmp.Or(t.did, "nothing")} })
}

func (r *run) table(hosts []*target, titles string, row func(*target) []string) {
	w := tabwriter.NewWriter(r.Tables, 0, 1, 3, ' ', 0)
	fmt.Fprintln(w, titles)
	for _, t := range hosts {
		cells := row(t)
		for i, cell := range cells {
			cells[i] = cmp.Or(plain(cell), "-")
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	w.Flush()
}

// outcome names the hosts that are not as wanted.
func (r *run) outcome() error {
	var left []*target
	for _, t := range r.all {
		if t.failed || t.action == refuse {
			left = append(left, t)
		}
	}
	if left == nil {
		return nil
	}
	return fmt.Errorf("not done on %s: fix the problems shown above, and run the same command again", names(left))
}

func (r *run) say(t *target, format string, args ...any) {
	r.printing.Lock()
	defer r.printing.Unlock()
	fmt.Fprintf(r.Progress, "%s: %s\n", t, plain(fmt.Sprintf(format, args...)))
}

// finish records the result of a host's action, and returns err.
func (r *run) finish(ctx context.Context, t *target, did string, err error) error {
	if t.did, t.failed = did, err != nil; t.failed {
		t.did = "failed: " + err.Error()
		if ctx.Err() == nil { // after Ctrl-C the host finishes its step
			r.say(t, "failed")
		}
	} else {
		r.say(t, "ready")
	}
	return err
}

// each calls do for all hosts, and returns the first error.
func each(hosts []*target, do func(*target) error) error {
	var group errgroup.Group
	group.SetLimit(atOnce)
	for _, t := range hosts {
		group.Go(func() error { return do(t) })
	}
	return group.Wait()
}

func names(hosts []*target) string {
	var all []string
	for _, t := range hosts {
		all = append(all, t.String())
	}
	return strings.Join(all, ", ")
}
