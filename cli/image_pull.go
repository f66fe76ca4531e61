package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/containerd/errdefs"
	names "github.com/distribution/reference"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/pkg/jsonmessage"
	"github.com/spf13/pflag"
)

// Values of --pull.
const (
	pullMissing = "missing"
	pullAlways  = "always"
	pullNever   = "never"
)

// pullTerms say when and how the image of a new container is pulled.
type pullTerms struct {
	policy, platform string
	quiet            bool
}

func readPullTerms(flags *pflag.FlagSet) pullTerms {
	text := func(name string) string { return flags.Lookup(name).Value.String() }
	return pullTerms{policy: text("pull"), platform: text("platform"), quiet: text("quiet") == "true"}
}

// pullIfAlways pulls an image if the terms ask for that.
func (a *app) pullIfAlways(ctx context.Context, cluster *connection, text string, terms pullTerms) error {
	if terms.policy != pullAlways {
		return nil
	}
	name, err := names.ParseNormalizedNamed(text)
	if err != nil {
		return fmt.Errorf("--pull always: no registry has %s: %w", text, err)
	}
	return a.pull(ctx, cluster, names.TagNameOnly(name), terms)
}

// withImage calls do, which needs an image. If the image is missing, it pulls the image, with
// progress bars on standard error, and calls do again.
func (a *app) withImage(ctx context.Context, cluster *connection, text string, terms pullTerms, do func() error) error {
	err := do()
	if !errdefs.IsNotFound(err) || !strings.Contains(err.Error(), "No such image") {
		return err
	}
	if terms.policy == pullNever && !isCodeImage(text) { // that comes from another host, never from a registry
		return err
	}
	name, unnamed := names.ParseNormalizedNamed(text)
	if unnamed != nil {
		return err // an ID, or a name on one host only: no registry has it
	}
	name = names.TagNameOnly(name)
	switch {
	case terms.quiet:
	case isCodeImage(text):
		fmt.Fprintln(a.Stderr, "Copying the image to the host that will run it.")
		terms.quiet = !isTerminal(a.Stderr)
	default:
		fmt.Fprintf(a.Stderr, "Unable to find image '%s' locally\n", names.FamiliarString(name))
	}
	if err := a.pull(ctx, cluster, name, terms); err != nil {
		return err
	}
	return do()
}

// pull pulls an image through the cluster, with the user's credentials for its registry.
func (a *app) pull(ctx context.Context, cluster *connection, name names.Named, terms pullTerms) error {
	auth, err := a.registryAuth(name)
	if err != nil {
		return err
	}
	return transfer(ctx, func(ctx context.Context, watch func(io.Reader) io.Reader) error {
		messages, err := cluster.docker.ImagePull(ctx, name.String(), image.PullOptions{RegistryAuth: auth, Platform: terms.platform})
		if err != nil {
			return err
		}
		defer messages.Close()
		switch {
		case terms.quiet:
			return showProgress(watch(messages), io.Discard)
		case isCodeImage(name.String()):
			return showProgress(&layerMessages{in: json.NewDecoder(watch(messages))}, a.Stderr)
		}
		return showProgress(watch(messages), a.Stderr)
	})
}

// layerMessages passes on only the progress bars and the errors of a pull. The other messages name an image that the
// user has never typed.
type layerMessages struct {
	in   *json.Decoder
	kept bytes.Buffer
}

func (l *layerMessages) Read(p []byte) (int, error) {
	for l.kept.Len() == 0 {
		var m jsonmessage.JSONMessage
		if err := l.in.Decode(&m); err != nil {
			return 0, err
		}
		if m.Progress != nil || m.Error != nil {
			json.NewEncoder(&l.kept).Encode(m) // cannot fail: it was just decoded
		}
	}
	return l.kept.Read(p)
}

// registryAuth returns the header with the user's credentials for the image's registry. It is empty
// if they cannot be read: most images are public.
func (a *app) registryAuth(name names.Named) (string, error) {
	logins, err := config.Load(a.dockerDir())
	if err != nil {
		return "", fmt.Errorf("read the credentials of registries: %v", err) // not wrapped: describe would report a broken connection
	}
	auth, err := command.RetrieveAuthTokenFromImage(logins, name.String())
	if err != nil {
		a.warn(fmt.Sprintf("continuing without credentials for %s: %v", names.Domain(name), err))
		return "", nil
	}
	return auth, nil
}
