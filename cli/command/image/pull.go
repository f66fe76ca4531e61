package image

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/containerd/errdefs"
	names "github.com/distribution/reference"
	dockercommand "github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/pkg/jsonmessage"
	"github.com/spf13/pflag"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// Values of --pull.
const (
	PullMissing = "missing"
	PullAlways  = "always"
	PullNever   = "never"
)

// PullTerms say when and how the image of a new container is pulled.
type PullTerms struct {
	Policy, platform string
	Quiet            bool
}

// ReadPullTerms reads how to pull from the flags of docker's create or run.
func ReadPullTerms(flags *pflag.FlagSet) PullTerms {
	text := func(name string) string { return flags.Lookup(name).Value.String() }
	return PullTerms{Policy: text("pull"), platform: text("platform"), Quiet: text("quiet") == "true"}
}

// PullIfAlways pulls an image if the terms ask for that.
func PullIfAlways(ctx context.Context, a *command.App, cluster *apiclient.Connection, text string, terms PullTerms) error {
	if terms.Policy != PullAlways {
		return nil
	}
	name, err := names.ParseNormalizedNamed(text)
	if err != nil {
		return fmt.Errorf("--pull always: no registry has %s: %w", text, err)
	}
	return pull(ctx, a, cluster, names.TagNameOnly(name), terms)
}

// WithImage calls do, which needs an image. If the image is missing, it pulls the image, with
// progress bars on standard error, and calls do again.
func WithImage(ctx context.Context, a *command.App, cluster *apiclient.Connection, text string, terms PullTerms, do func() error) error {
	err := do()
	if !errdefs.IsNotFound(err) || !strings.Contains(err.Error(), "No such image") {
		return err
	}
	if terms.Policy == PullNever && !protocol.IsGeneratedImage(text) { // that comes from another host, never from a registry
		return err
	}
	name, unnamed := names.ParseNormalizedNamed(text)
	if unnamed != nil {
		return err // an ID, or a name on one host only: no registry has it
	}
	name = names.TagNameOnly(name)
	switch {
	case terms.Quiet:
	case protocol.IsGeneratedImage(text):
		fmt.Fprintln(a.Stderr, "Copying the image to the host that will run it.")
		terms.Quiet = !console.IsTerminal(a.Stderr)
	default:
		fmt.Fprintf(a.Stderr, "Unable to find image '%s' locally\n", names.FamiliarString(name))
	}
	if err := pull(ctx, a, cluster, name, terms); err != nil {
		return MissingError{err}
	}
	return do()
}

// MissingError is the failed pull of an image that the cluster lacks.
type MissingError struct{ error }

// Unwrap returns the error of the pull.
func (e MissingError) Unwrap() error { return e.error }

// pull pulls an image through the cluster, with the user's credentials for its registry.
func pull(ctx context.Context, a *command.App, cluster *apiclient.Connection, name names.Named, terms PullTerms) error {
	auth, err := RegistryAuth(a, name)
	if err != nil {
		return err
	}
	return apiclient.Transfer(ctx, func(ctx context.Context, watch func(io.Reader) io.Reader) error {
		messages, err := cluster.Docker.ImagePull(ctx, name.String(), image.PullOptions{RegistryAuth: auth, Platform: terms.platform})
		if err != nil {
			return err
		}
		defer messages.Close()
		switch {
		case terms.Quiet:
			return apiclient.ShowProgress(watch(messages), io.Discard)
		case protocol.IsGeneratedImage(name.String()):
			return apiclient.ShowProgress(&layerMessages{in: json.NewDecoder(watch(messages))}, a.Stderr)
		}
		return apiclient.ShowProgress(watch(messages), a.Stderr)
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

// RegistryAuth returns the header with the user's credentials for the image's registry. It is empty
// if they cannot be read: most images are public.
func RegistryAuth(a *command.App, name names.Named) (string, error) {
	logins, err := config.Load(a.DockerDir())
	if err != nil {
		return "", fmt.Errorf("read the credentials of registries: %v", err) // not wrapped: describe would report a broken connection
	}
	auth, err := dockercommand.RetrieveAuthTokenFromImage(logins, name.String())
	if err != nil {
		a.Warn(fmt.Sprintf("continuing without credentials for %s: %v", names.Domain(name), err))
		return "", nil
	}
	return auth, nil
}
