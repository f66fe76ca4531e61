package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/protocol"
)

// completeOptions asks for the options that no flag has set. It reads nothing if all are set. A command that says
// what to run may stand in a loop, whose input is not meant for it: unless a person waits for it, it takes the defaults.
func (a *app) completeOptions(ctx context.Context, cluster *connection, o *createOptions, out io.Writer) error {
	p := &prompt{in: bufio.NewReader(byteReader{a.Stdin}), out: out, typed: isTerminal(a.Stdin)}
	bare := !o.sized && o.serviceType == "" && len(o.command) == 0
	if o.image != "" && (!p.typed && !bare || o.detach) {
		p = &prompt{in: bufio.NewReader(strings.NewReader("\n\n\n\n")), out: io.Discard}
	}
	steps := []func(context.Context, *connection, *createOptions, *prompt) error{askType, askPorts, askImage, a.askName}
	for _, step := range steps {
		if err := step(ctx, cluster, o, p); err != nil {
			return err
		}
	}
	return nil
}

// byteReader reads byte by byte, so that what follows the last answer is left for the next command.
type byteReader struct{ io.Reader }

func (r byteReader) Read(p []byte) (int, error) { return r.Reader.Read(p[:min(1, len(p))]) }

func askType(ctx context.Context, cluster *connection, o *createOptions, p *prompt) error {
	if o.sized {
		return nil
	}
	chosen, err := strconv.Atoi(o.serviceType)
	named := o.serviceType != "" && err != nil
	menu, err := typeNames(ctx, cluster)
	if err != nil {
		return err
	}
	if len(menu) == 0 {
		return errors.New(`the cluster has no service types: give --cpus and --memory, or ask an admin to add types with "ddocker config apply FILE"`)
	}
	switch {
	case o.serviceType == "":
		printMenu(p.out, "Service types.", menu)
		q := question{"Select one of types (default: 0): ", "--type"}
		if chosen, err = ask(ctx, p, q, numberBelow(len(menu), 0)); err != nil {
			return err
		}
	case slices.ContainsFunc(menu, func(t string) bool { return strings.EqualFold(t, o.serviceType) }):
		return nil // found by name; the name may be a number
	case named:
		return fmt.Errorf("there is no type %q: the types are 0 to %d, %s", o.serviceType, len(menu)-1, strings.Join(menu, "; "))
	case chosen < 0 || chosen >= len(menu):
		return fmt.Errorf("there is no type number %d: the types are 0 to %d, %s", chosen, len(menu)-1, strings.Join(menu, "; "))
	}
	o.serviceType = menu[chosen]
	return nil
}

func askPorts(ctx context.Context, _ *connection, o *createOptions, p *prompt) error {
	if o.ports != "" {
		return nil
	}
	h := o.request.HostConfig
	if mode := h.NetworkMode; len(h.PortBindings) > 0 || h.PublishAllPorts || mode.IsHost() || mode.IsNone() || mode.IsContainer() {
		o.ports = "0"
		return nil
	}
	fmt.Fprintln(p.out, "Ports let you reach servers in the container, such as Jupyter. The cluster\n"+
		"picks free port numbers, and your servers must listen on those. 0 means none.")
	q := question{"Input the number of ports (default: 1): ", "--ports"}
	n, err := ask(ctx, p, q, numberBelow(protocol.MaxPorts+1, 1))
	o.ports = strconv.Itoa(n)
	return err
}

func askImage(ctx context.Context, cluster *connection, o *createOptions, p *prompt) error {
	if o.image != "" {
		return nil
	}
	images, err := imageNames(ctx, cluster)
	if err != nil {
		return err
	}
	if images = slices.DeleteFunc(images, isCodeImage); len(images) == 0 {
		return errors.New(`no host has an image: get one with "ddocker pull NAME"`)
	}
	printMenu(p.out, "Docker Images.", images)
	fmt.Fprintln(p.out, "Enter the number of an image.")
	q := question{"Select one of types (default: 0): ", "--image"}
	chosen, err := ask(ctx, p, q, numberBelow(len(images), 0))
	if err != nil {
		return err
	}
	o.image = images[chosen]
	return nil
}

func (a *app) askName(ctx context.Context, _ *connection, o *createOptions, p *prompt) (err error) {
	if o.name == "" {
		name := safeName(a.userName()) + "_" + time.Now().Format(stamp)
		q := question{"Input Container name (default: " + name + "): ", "--name"}
		o.name, err = ask(ctx, p, q, textOr(name))
		o.defaultName = o.name == name
	}
	return err
}

// userName returns the name of the user who runs the program.
func (a *app) userName() string {
	name := a.Getenv(a.System.UserVariable())
	if known, err := user.Current(); name == "" && err == nil {
		name = known.Username
	}
	return firstOf(name, "user")
}

// safeName replaces the characters that docker does not allow in a container's name.
func safeName(name string) string {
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
