package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	// composeAt is where make test-docker builds the compose command. composeVariable names a
	// variable for another path.
	composeAt, composeVariable = "bin/docker-clients/docker-compose", "DDOCKER_COMPOSE"
	services                   = 5
)

// composeUp measures docker compose up.
func (b *bench) composeUp(ctx context.Context, c *cluster) error {
	const what = "docker compose up -d, 5 services and a network, through a non-leader ÷ plain engine"
	var file strings.Builder
	file.WriteString("services:\n")
	for i := range b.size(services, 1) {
		fmt.Fprintf(&file, "  s%d:\n    image: %s\n    command: sleep 100000\n    stop_grace_period: 0s\n", i, busybox)
	}
	path := filepath.Join(b.dir, "compose.yaml")
	if err := os.WriteFile(path, []byte(file.String()), 0o600); err != nil {
		return err
	}
	far, plain := side{c.entry(), "up-far"}, side{c.plain[0], "up-plain"}
	var ours, theirs sample
	for i := range b.size(b.n-2, 1) {
		sides := []side{far, plain}
		if i%2 == 1 {
			sides = []side{plain, far}
		}
		for _, s := range sides {
			took := &ours
			if s.site == plain.site {
				took = &theirs
			}
			if err := timed(took, func() error { return s.compose(ctx, path, s.container, "up", "-d") }); err != nil {
				return err
			}
			if err := s.compose(ctx, path, s.container, "down", "-t", "0"); err != nil {
				return err
			}
		}
	}
	b.ratio(what, ours, theirs, 1.5)
	b.onlyGuard()
	return nil
}

// compose runs a command of compose on a project.
func (s *site) compose(ctx context.Context, file, project string, args ...string) error {
	program := cmp.Or(os.Getenv(composeVariable), composeAt)
	if _, err := exec.LookPath(program); err != nil {
		program = "docker-compose" // Debian's
	}

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, append([]string{"-f", file, "-p", project}, args...)...)
	// Without bake, compose 2 talks to BuildKit itself and needs no buildx.
	cmd.Env = append(os.Environ(), "DOCKER_HOST=unix://"+s.socket, "DOCKER_BUILDKIT=1", "COMPOSE_BAKE=false")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %v on %s: %w\n%s", program, args, s.name, err, out)
	}
	return nil
}
