package cli

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
)

func newCreate(a *app) *cobra.Command {
	o := &createOptions{}
	c := &cobra.Command{
		Use:   "create [OPTIONS] [IMAGE [COMMAND] [ARG...]]",
		Short: "Create and start a container to work in, guided by questions",
		Long: "Create and start a container on a host with enough free resources. The container runs in the background with a " +
			"terminal, so a shell stays alive in it. Enter the container with \"ddocker exec NAME\".\n\n" +
			"The command asks for the size, number of ports, image and name, unless flags give them. In scripts, pass an image and " +
			"--detach to skip the questions. They are also skipped when stdin is not a terminal and you pass an image plus a " +
			"command, --type or resources. The defaults are type 0 and one port.",
		Example: "  ddocker create\n" +
			"  ddocker create --type 1 --ports 2 --name abc IMAGE\n" +
			"  ddocker create -d --cpus 4 --memory 16g --gpus 1 --code . IMAGE",
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: a.completeNames(1, imageNames),
		RunE: func(c *cobra.Command, args []string) error {
			o.takeArguments(args)
			if err := a.checkNames(c, o); err != nil {
				return refused(err)
			}
			return refused(a.create(c.Context(), o))
		},
	}
	c.Flags().SetInterspersed(false)
	a.addCreateFlags(c, o)
	c.Flags().BoolVarP(&o.detach, "detach", "d", false, "Ask no questions, and return at once if the container is queued")
	return c
}

// variables returns at least one variable. The accounts and paths of macOS and Windows are left out: they mean nothing
// on a host, which then takes those of the user's account there.
func (a *app) variables() url.Values {
	machine, _ := os.Hostname()
	all, names := url.Values{"HOSTNAME": {firstOf(machine, "localhost")}}, []string{"LANG", "TZ", "TERM", "HOSTNAME"}
	if !a.System.IsForeign() {
		all = url.Values{"UID": {strconv.Itoa(os.Getuid())}, "GID": {strconv.Itoa(os.Getgid())}}
		names = append(names, "USER", "LOGNAME", "HOME", "PWD", "DISPLAY", "XAUTHORITY", "SHELL")
	}
	for _, name := range names {
		if value := a.Getenv(name); value != "" {
			all.Set(name, value)
		}
	}
	return all
}

// create asks for the options that are missing in o, then creates and starts the container. On a
// terminal the whole dialogue goes to standard output; otherwise standard output gets the
// container's name only.
func (a *app) create(ctx context.Context, o *createOptions) error {
	if err := a.readFlags(ctx, o); err != nil {
		return err
	}
	config := o.request.Config
	config.Tty, config.OpenStdin = config.Tty || !o.docker.given("tty"), config.OpenStdin || !o.docker.given("interactive")
	tree, err := o.scanCode(ctx, a.System)
	if err != nil {
		return err
	}
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	if err := cluster.checkVersion(ctx, o); err != nil {
		return err
	}
	dialogue := a.Stderr
	if isTerminal(a.Stdout) {
		dialogue = a.Stdout
	}
	if err := a.completeOptions(ctx, cluster, o, dialogue); err != nil {
		return err
	}
	fmt.Fprintln(dialogue, "Start to create")
	if err := a.prepareImage(ctx, cluster, o, tree); err != nil {
		return err
	}
	if err := a.launch(ctx, cluster, o, dialogue); err != nil {
		return err
	}
	fmt.Fprintln(a.Stdout, o.name)
	fmt.Fprintln(dialogue, "Successfully created!")
	a.tellCreated(ctx, cluster, o.name)
	return nil
}

// tellCreated says where a new container runs and how to get into it. It says nothing of one that is queued or has ended.
func (a *app) tellCreated(ctx context.Context, cluster *connection, name string) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	query, _ := filterQuery([]string{"name=^/?" + regexp.QuoteMeta(name) + "$"}) // fails only without "="
	running, err := cluster.containers(ctx, query)
	if err != nil || len(running.rows) != 1 {
		return
	}
	var ports []string
	for _, p := range running.rows[0].Ports {
		if p.PublicPort != 0 {
			ports = append(ports, fmt.Sprintf("%d->%d/%s", p.PublicPort, p.PrivatePort, p.Type))
		}
	}
	fmt.Fprintf(a.Stderr, "%s runs on host %s.\n", name, running.rows[0].host())
	const shown = 4
	if ports = slices.Compact(slices.Sorted(slices.Values(ports))); len(ports) > shown {
		ports = append(ports[:shown], fmt.Sprintf("and %d more", len(ports)-shown))
	}
	if len(ports) > 0 {
		fmt.Fprintf(a.Stderr, "Ports (host->container): %s\n", strings.Join(ports, ", "))
	}
	fmt.Fprintf(a.Stderr, "Open a shell in it with \"ddocker exec %s\".\n", name)
}

// launch creates and starts the container. If it fails or the user interrupts it, it removes the
// container. It never abandons the create request itself, because then it would not know whether
// there is a container to remove.
//
// A container that waits in line stays, also if the user interrupts the command.
func (a *app) launch(ctx context.Context, cluster *connection, o *createOptions, dialogue io.Writer) error {
	if err := a.chooseCommand(ctx, cluster, o); err != nil {
		return err
	}
	var created creation
	err := a.withImage(ctx, cluster, o.image, o.pull, func() (err error) {
		created, err = cluster.create(ctx, o.createRequest())
		if errdefs.IsConflict(err) && o.defaultName { // another container was made in the same second
			o.name += "_" + strings.ToLower(rand.Text()[:6])
			created, err = cluster.create(ctx, o.createRequest())
		}
		return err
	})
	if isFull(err) && !o.wait {
		if o.detach {
			return adviseWait{err}
		}
		if err = a.offerToWait(ctx, err, dialogue); err == nil {
			o.wait = true
			return a.launch(ctx, cluster, o, dialogue)
		}
	}
	if err != nil {
		return err
	}
	if file := o.request.HostConfig.ContainerIDFile; file != "" {
		if err := os.WriteFile(file, []byte(created.ID), 0o666); err != nil {
			a.warn("--cidfile: " + err.Error())
		}
	}
	a.passWarnings(created)
	if created.waits {
		a.tellCreatedWaiting(ctx, cluster, created, o.name, dialogue)
		if o.detach {
			return nil
		}
		err := cluster.awaitStart(ctx, created.ID)
		if ctx.Err() != nil {
			fmt.Fprintln(dialogue, o.name+" stays in the queue")
			return ctx.Err()
		}
		return err
	}
	if err = ctx.Err(); err == nil {
		err = cluster.start(ctx, created.ID, new(answerHead))
	}
	if err == nil {
		return nil
	}
	undo := context.WithoutCancel(ctx)
	if undone := cluster.remove(undo, created.ID, &rmOptions{force: true, volumes: true}); undone != nil {
		a.complain(fmt.Errorf(`container %[1]s could not be removed (%[2]s): remove it with "ddocker rm -f %[1]s"`, o.name, describe(undone)))
	}
	return err
}

// passWarnings prints the warnings of a create, except that the container waits: the commands say more about that.
func (a *app) passWarnings(created creation) {
	for _, warning := range created.Warnings {
		if kindOf(http.StatusCreated, nil, warning) != kindWaits {
			a.warn(warning)
		}
	}
}

// creation is the answer to a create.
type creation struct {
	client.ContainerCreateResult
	waits  bool // the container stands in line
	header http.Header
}

// create finishes its request even if ctx is canceled meanwhile.
func (c *connection) create(ctx context.Context, request client.ContainerCreateOptions) (creation, error) {
	if ctx.Err() != nil {
		return creation{}, context.Cause(ctx)
	}
	whole, cancel := context.WithTimeout(context.WithoutCancel(ctx), changeTimeout)
	defer cancel()
	var head answerHead
	created, err := c.creator.ContainerCreate(head.record(whole), request)
	return creation{created, head.waits(created.Warnings), head.header}, head.withKind(err)
}
