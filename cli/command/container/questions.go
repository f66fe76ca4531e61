package container

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// completeOptions asks for the options that no flag has set. It reads nothing if all are set. A command that says
// what to run may stand in a loop, whose input is not meant for it: unless a person waits for it, it takes the defaults.
func completeOptions(ctx context.Context, a *command.App, cluster *apiclient.Connection, o *CreateOptions, out io.Writer) error {
	p := a.Prompt(out)
	var menu []string
	var err error
	if !o.Sized {
		if menu, err = completion.TypeNames(ctx, cluster); err != nil {
			return err
		}
	}

	// A script that gives only an image answers the menu of types, and the other questions, through a pipe.
	pipesAnswers := len(menu) > 0 && o.ServiceType == "" && len(o.Command) == 0
	readsAnswers := p.Typed || pipesAnswers
	takesDefaults := o.Image != "" && (o.Detach || !readsAnswers)
	if takesDefaults {
		p = &console.Prompt{In: bufio.NewReader(strings.NewReader("\n\n\n\n")), Out: io.Discard}
	}

	switch {
	case o.Sized:
	case len(menu) > 0, o.ServiceType != "":
		err = chooseType(ctx, menu, o, p)
	case !takesDefaults:
		err = askGPUs(ctx, cluster, o, p)
	}
	if err != nil {
		return err
	}

	if err := askPorts(ctx, o, p); err != nil {
		return err
	}
	if err := askImage(ctx, cluster, o, p); err != nil {
		return err
	}
	return askName(ctx, a, o, p)
}

// AskType settles the type of a container whose flags give no size, and asks the user if necessary.
func AskType(ctx context.Context, cluster *apiclient.Connection, o *CreateOptions, p *console.Prompt) error {
	if o.Sized {
		return nil
	}
	menu, err := completion.TypeNames(ctx, cluster)
	if err != nil {
		return err
	}
	return chooseType(ctx, menu, o, p)
}

func chooseType(ctx context.Context, menu []string, o *CreateOptions, p *console.Prompt) error {
	chosen, err := strconv.Atoi(o.ServiceType)
	named := o.ServiceType != "" && err != nil
	if len(menu) == 0 {
		return errors.New(`the cluster has no types: give --cpus, --memory and --gpus in place of --type, or ask an admin to add one, as with "ddocker config set type/small 4 16"`)
	}
	switch {
	case o.ServiceType == "":
		console.PrintMenu(p.Out, "Service types.", menu)
		q := console.Question{Text: "Select one of types (default: 0): ", Flag: "--type"}
		if chosen, err = console.Ask(ctx, p, q, console.NumberBelow(len(menu), 0)); err != nil {
			return err
		}
	case slices.ContainsFunc(menu, func(t string) bool { return strings.EqualFold(t, o.ServiceType) }):
		return nil // found by name; the name may be a number
	case named:
		return fmt.Errorf("there is no type %q: the types are 0 to %d, %s", o.ServiceType, len(menu)-1, strings.Join(menu, "; "))
	case chosen < 0 || chosen >= len(menu):
		return fmt.Errorf("there is no type number %d: the types are 0 to %d, %s", chosen, len(menu)-1, strings.Join(menu, "; "))
	}
	o.ServiceType = menu[chosen]
	return nil
}

// askGPUs takes the place of the menu in a cluster without types.
func askGPUs(ctx context.Context, cluster *apiclient.Connection, o *CreateOptions, p *console.Prompt) error {
	nodes, err := cluster.Nodes(ctx)
	if err != nil {
		return err
	}
	most := 0
	for _, n := range nodes {
		most = max(most, len(n.GPUs))
	}

	fmt.Fprintln(p.Out, "The container shares its host's cores and memory. To reserve some for it,\n"+
		"pass --cpus and --memory.")
	if most == 0 {
		return nil
	}

	q := console.Question{Text: "Input the number of GPUs (default: 0): ", Flag: "--gpus"}
	count, err := console.Ask(ctx, p, q, console.NumberBelow(most+1, 0))
	if count > 0 {
		o.Request.HostConfig.DeviceRequests = []container.DeviceRequest{{Count: count, Capabilities: [][]string{{"gpu"}}}}
	}
	return err
}

func askPorts(ctx context.Context, o *CreateOptions, p *console.Prompt) error {
	if o.Ports != "" {
		return nil
	}
	h := o.Request.HostConfig
	if mode := h.NetworkMode; len(h.PortBindings) > 0 || h.PublishAllPorts || mode.IsHost() || mode.IsNone() || mode.IsContainer() {
		o.Ports = "0"
		return nil
	}
	fmt.Fprintln(p.Out, "Ports let you reach servers in the container, such as Jupyter. The cluster\n"+
		"picks free port numbers, and your servers must listen on those. 0 means none.")
	q := console.Question{Text: "Input the number of ports (default: 1): ", Flag: "--ports"}
	n, err := console.Ask(ctx, p, q, console.NumberBelow(protocol.MaxPorts+1, 1))
	o.Ports = strconv.Itoa(n)
	return err
}

func askImage(ctx context.Context, cluster *apiclient.Connection, o *CreateOptions, p *console.Prompt) error {
	if o.Image != "" {
		return nil
	}
	images, err := completion.ImageNames(ctx, cluster)
	if err != nil {
		return err
	}
	if images = slices.DeleteFunc(images, protocol.IsGeneratedImage); len(images) == 0 {
		return errors.New(`no host has an image: get one with "ddocker pull NAME"`)
	}
	console.PrintMenu(p.Out, "Docker Images.", images)
	fmt.Fprintln(p.Out, "Enter the number of an image.")
	q := console.Question{Text: "Select one of types (default: 0): ", Flag: "--image"}
	chosen, err := console.Ask(ctx, p, q, console.NumberBelow(len(images), 0))
	if err != nil {
		return err
	}
	o.Image = images[chosen]
	return nil
}

func askName(ctx context.Context, a *command.App, o *CreateOptions, p *console.Prompt) (err error) {
	if o.Name == "" {
		name := SafeName(UserName(a)) + "_" + time.Now().Format(stamp)
		q := console.Question{Text: "Input Container name (default: " + name + "): ", Flag: "--name"}
		o.Name, err = console.Ask(ctx, p, q, console.TextOr(name))
		o.defaultName = o.Name == name
	}
	return err
}

// UserName returns the name of the user who runs the program.
func UserName(a *command.App) string {
	name := a.Getenv(a.System.UserVariable())
	if known, err := user.Current(); name == "" && err == nil {
		name = known.Username
	}
	return cmp.Or(name, "user")
}

// SafeName replaces the characters that docker does not allow in a container's name.
func SafeName(name string) string {
	safe := []byte(name)
	for i, b := range safe {
		switch {
		case 'a' <= b && b <= 'z', 'A' <= b && b <= 'Z', '0' <= b && b <= '9':
		case i > 0 && (b == '.' || b == '-' || b == '_'):
		default:
			safe[i] = 'x'
		}
	}
	return string(safe)
}
