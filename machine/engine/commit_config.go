package engine

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	words "github.com/moby/buildkit/frontend/dockerfile/shell"
	dockerspec "github.com/moby/docker-image-spec/specs-go/v1"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// This file computes the configuration that an engine with containerd's store gives to a committed image. Whatever is rare or
// wrong is an error here, and is left to the engine.

// imageSettings is the part of a container's configuration that goes into an image. The names in their JSON are the same.
type imageSettings = dockerspec.DockerOCIImageConfig

// CommitConfig is what a commit adds to the configuration of the container's image.
type CommitConfig struct {
	settings imageSettings
	step     ocispec.History
}

// CommitRequest is what a client says about the image of a commit.
type CommitRequest struct {
	Body            []byte   // a container's configuration, or empty
	Changes         []string // instructions of a Dockerfile
	Author, Comment string
}

// PlanCommitConfig merges a request with the configuration of its container.
func PlanCommitConfig(of *Origin, asked CommitRequest) (*CommitConfig, error) {
	var own, settings imageSettings
	if err := json.Unmarshal(of.Config, &own); err != nil {
		return nil, err
	}

	// A body without any field is like none.
	var fields map[string]json.RawMessage
	if len(asked.Body) > 0 {
		if err := json.Unmarshal(asked.Body, &fields); err != nil {
			return nil, err
		}
	}
	body := asked.Body
	if len(fields) == 0 {
		body = of.Config
	}
	if err := json.Unmarshal(body, &settings); err != nil {
		return nil, err
	}

	if err := applyChanges(&settings, asked.Changes); err != nil {
		return nil, err
	}
	if err := inherit(&settings, own); err != nil {
		return nil, err
	}
	return &CommitConfig{settings, ocispec.History{CreatedBy: strings.Join(own.Cmd, " "), Author: asked.Author, Comment: asked.Comment}}, nil
}

// On returns the configuration of the new image, given that of the container's image and the new layer.
func (c *CommitConfig) On(base []byte, diffID string, now time.Time) ([]byte, error) {
	var was dockerspec.DockerOCIImage
	if err := json.Unmarshal(base, &was); err != nil {
		return nil, err
	}
	if was.Architecture == "" || was.OS == "" {
		return nil, errors.New("the container's image names no platform")
	}

	step := c.step
	step.Created, step.Author = &now, cmp.Or(step.Author, was.Author)
	return json.Marshal(dockerspec.DockerOCIImage{
		Image: ocispec.Image{
			Platform: ocispec.Platform{Architecture: was.Architecture, OS: was.OS},
			Created:  &now,
			Author:   step.Author,
			RootFS:   ocispec.RootFS{Type: "layers", DiffIDs: append(was.RootFS.DiffIDs, digest.Digest(diffID))},
			History:  append(was.History, step),
		},
		Config: c.settings,
	})
}

// inherit fills in from a container's settings what those of a request leave open.
func inherit(s *imageSettings, own imageSettings) error {
	s.User = cmp.Or(s.User, own.User)
	s.WorkingDir = cmp.Or(s.WorkingDir, own.WorkingDir)
	s.StopSignal = cmp.Or(s.StopSignal, own.StopSignal)
	s.ExposedPorts = unite(own.ExposedPorts, s.ExposedPorts)
	s.Volumes = unite(own.Volumes, s.Volumes)
	s.Labels = unite(own.Labels, s.Labels)

	if len(s.Env) == 0 {
		s.Env = own.Env
	}
	for _, variable := range own.Env {
		if findVariable(s.Env, variable) < 0 {
			s.Env = append(s.Env, variable)
		}
	}

	if len(s.Entrypoint) == 0 && len(s.Cmd) == 0 {
		s.Cmd = own.Cmd
	}
	if s.Entrypoint == nil {
		s.Entrypoint = own.Entrypoint
	}

	if s.Healthcheck == nil {
		s.Healthcheck = own.Healthcheck
	} else if own.Healthcheck != nil && string(encoded(s.Healthcheck)) != string(encoded(own.Healthcheck)) {
		return errors.New("the request and the container have different health checks")
	}

	for port := range s.ExposedPorts {
		if plain, err := parsePort(port); err != nil || plain != port {
			return fmt.Errorf("the port %q is not in its usual form", port)
		}
	}
	return nil
}

// unite returns the entries of both maps. Those of the second win.
func unite[V any](first, second map[string]V) map[string]V {
	all := map[string]V{}
	maps.Copy(all, first)
	maps.Copy(all, second)
	return all
}

// findVariable returns the index of the first variable with the name of the given one, or -1.
func findVariable(env []string, variable string) int {
	name, _, _ := strings.Cut(variable, "=")
	return slices.IndexFunc(env, func(other string) bool { return other == name || strings.HasPrefix(other, name+"=") })
}

// parsePort returns a single port with its protocol, such as "80/tcp".
func parsePort(text string) (string, error) {
	digits, protocol, _ := strings.Cut(text, "/")
	number, err := strconv.ParseUint(digits, 10, 16)
	if protocol = cmp.Or(protocol, "tcp"); err != nil || number == 0 || protocol != "tcp" && protocol != "udp" {
		return "", fmt.Errorf("%q is not a single port", text)
	}
	return fmt.Sprintf("%d/%s", number, protocol), nil
}

func applyChanges(s *imageSettings, changes []string) error {
	if len(changes) == 0 {
		return nil
	}
	file, err := parser.Parse(strings.NewReader(strings.Join(changes, "\n")))
	if err != nil {
		return err
	}

	c := changer{imageSettings: s, lexer: words.NewLex(file.EscapeToken)}
	for _, line := range file.AST.Children {
		change, err := instructions.ParseCommand(line)
		if err == nil {
			err = c.apply(change)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// changer applies the changes of one commit.
type changer struct {
	*imageSettings
	lexer     *words.Lex
	hasNewCmd bool
}

func (c *changer) apply(change instructions.Command) error {
	if expandable, hasWords := change.(instructions.SupportsSingleWordExpansion); hasWords {
		env := words.EnvsFromSlice(c.Env)
		err := expandable.Expand(func(word string) (string, error) {
			expanded, _, err := c.lexer.ProcessWord(word, env)
			return expanded, err
		})
		if err != nil {
			return err
		}
	}

	switch change := change.(type) {
	case *instructions.EnvCommand:
		for _, pair := range change.Env {
			if i := findVariable(c.Env, pair.String()); i >= 0 {
				c.Env[i] = pair.String()
			} else {
				c.Env = append(c.Env, pair.String())
			}
		}
	case *instructions.LabelCommand:
		for _, pair := range change.Labels {
			c.Labels = unite(c.Labels, map[string]string{pair.Key: pair.Value})
		}
	case *instructions.ExposeCommand:
		for _, text := range change.Ports {
			port, err := parsePort(text)
			if err != nil {
				return err
			}
			c.ExposedPorts = unite(c.ExposedPorts, map[string]struct{}{port: {}})
		}
	case *instructions.WorkdirCommand:
		if !path.IsAbs(change.Path) {
			return errors.New("the working directory is relative")
		}
		c.WorkingDir = path.Clean(change.Path)
	case *instructions.UserCommand:
		c.User = change.User
	case *instructions.CmdCommand:
		c.Cmd = c.commandLine(change.ShellDependantCmdLine)
		c.hasNewCmd = c.hasNewCmd || len(change.CmdLine) > 0
	case *instructions.EntrypointCommand:
		c.Entrypoint = c.commandLine(change.ShellDependantCmdLine)
		if !c.hasNewCmd {
			c.Cmd = nil
		}
	default:
		return fmt.Errorf("only the engine applies %s", change.Name())
	}
	return nil
}

// commandLine returns the arguments of a new CMD or ENTRYPOINT.
func (c *changer) commandLine(line instructions.ShellDependantCmdLine) []string {
	//lint:ignore SA1019 engines still keep it in images
	c.ArgsEscaped = false

	switch {
	case !line.PrependShell || line.CmdLine == nil:
		return line.CmdLine
	case len(c.Shell) > 0:
		return slices.Concat(c.Shell, line.CmdLine)
	}
	return append([]string{"/bin/sh", "-c"}, line.CmdLine...)
}
