package setup

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// patience is how long a host may take to be seen as a working member.
const patience = time.Minute

// lockPatience is how long an installation waits for the lock of dpkg or rpm, and lockEvery how often it tries.
const lockPatience, lockEvery = 10 * time.Minute, 3 * time.Second

// build founds the cluster or starts its agents, and then lets the new hosts join. It returns an
// error if there is no cluster to join; other failures are recorded with their hosts.
func (r *run) build(ctx context.Context) error {
	each(those(r.all, start), func(t *target) error { return r.finish(ctx, t, "started its agent", r.start(ctx, t)) })
	if t := r.sponsor; t.action == found {
		r.finish(ctx, t, "founded the cluster", r.found(ctx, t))
	}
	if r.sponsor.failed {
		return r.outcome()
	}
	each(those(r.all, join), func(t *target) error { return r.finish(ctx, t, "joined", r.join(ctx, t)) })
	return nil
}

func (r *run) install(ctx context.Context, t *target) error {
	if t.kind == "" {
		return nil
	}
	return r.deliver(ctx, t, t.kind, t.kind, r.release.archives[t.arch+"."+t.kind])
}

// deliver copies an archive to the host, and installs it as this kind. The user knows it as what.
func (r *run) deliver(ctx context.Context, t *target, what, kind string, archive func() ([]byte, error)) error {
	if err := r.stage(ctx, t, what, archive); err != nil {
		return err
	}
	return r.installStaged(ctx, t, kind)
}

// stage copies an archive to the host, and changes nothing else there.
func (r *run) stage(ctx context.Context, t *target, what string, archive func() ([]byte, error)) error {
	packed, err := archive()
	if err != nil {
		return err
	}
	r.say(t, "copying the %s (%d MB)", what, len(packed)/1e6)
	if _, err := t.send(ctx, packed, "receive", strconv.Itoa(len(packed))); err != nil {
		return fmt.Errorf("copy ddocker to /var/cache: %w", err)
	}
	return nil
}

func (r *run) installStaged(ctx context.Context, t *target, kind string) error {
	r.say(t, "installing")
	said, err := r.doWhenUnlocked(ctx, t, "install", kind)
	for line := range strings.Lines(said) {
		if note, ok := strings.CutPrefix(line, noteMark); ok {
			r.say(t, "%s", strings.TrimSpace(note))
		}
	}
	return err
}

// doWhenUnlocked repeats a step until no other program uses the package manager, as
// unattended-upgrades does.
func (r *run) doWhenUnlocked(ctx context.Context, t *target, step ...string) (string, error) {
	end := time.Now().Add(lockPatience)
	for try := 0; ; try++ {
		said, err := t.do(ctx, step...)
		why, locked := strings.CutPrefix(said, lockedMark)
		switch {
		case !locked:
			return said, err
		case time.Now().After(end):
			return "", fmt.Errorf("its package manager is still in use after %.0f minutes (%s): wait for that program to finish; \"sudo lslocks\" shows it", lockPatience.Minutes(), lastLines(why))
		case try == 0:
			r.say(t, "waiting up to %.0f minutes for its package manager, which is in use (%s)", lockPatience.Minutes(), lastLines(why))
		}
		if !sleep(ctx, lockEvery) {
			return "", ctx.Err()
		}
	}
}

func (r *run) start(ctx context.Context, t *target) error {
	if err := r.install(ctx, t); err != nil {
		return err
	}
	r.say(t, "starting its agent")
	how := "start"
	if len(t.nodes) == 0 { // an agent may run and not answer
		how = "restart"
	}
	_, err := t.do(ctx, "start", how)
	return err
}

func (r *run) found(ctx context.Context, t *target) error {
	if err := r.install(ctx, t); err != nil {
		return err
	}
	if others := those(r.all, join); len(others) > 0 {
		if err := r.tryPort(ctx, t, t.address, others[:min(len(others), 2)]...); err != nil {
			return err
		}
	}
	r.say(t, "founding the cluster")
	return r.enter(ctx, t, "", "DDOCKER_ADVERTISE="+t.advertise)
}

func (r *run) join(ctx context.Context, t *target) error {
	door, err := r.sponsor.await(ctx, r.sponsor, isUp)
	if err != nil {
		return err
	}
	at := Host{Host: door.Address}
	if _, err := t.do(ctx, "dial", at.machine(), at.port()); errors.Is(err, errBroken) {
		return err
	} else if err != nil {
		return fmt.Errorf("it does not reach %s at %s; open the port on %[1]s: %[3]s", r.sponsor, door.Address, r.sponsor.openCommand())
	}
	if err := r.install(ctx, t); err != nil {
		return err
	}
	address, err := t.do(ctx, "source", at.machine())
	if err != nil {
		return err
	}
	if err := r.tryPort(ctx, t, withoutPort(address), r.sponsor); err != nil {
		return err
	}
	said, err := r.sponsor.do(ctx, "ddocker", "token", "create", "--uses", "1", "--life", "10m")
	if err != nil {
		return fmt.Errorf("get a token from %s: %w", r.sponsor, err)
	}
	r.say(t, "joining")
	// DDOCKER_JOIN stays, so that the host founds no cluster if it ever loses its data.
	return r.enter(ctx, t, regexp.MustCompile(`ddt\d+-\S+`).FindString(said), "DDOCKER_JOIN="+plain(door.Address))
}

// enter starts a host's agent for the first time, and waits until it takes containers.
func (r *run) enter(ctx context.Context, t *target, token string, variables ...string) error {
	if t.port() != defaultPort {
		variables = append(variables, "DDOCKER_LISTEN=:"+t.agentPort)
	}
	if _, err := t.do(ctx, append([]string{"enter", base64.StdEncoding.EncodeToString(r.Text), token}, variables...)...); err != nil {
		return err
	}
	if _, err := r.sponsor.await(ctx, t, works); err != nil {
		return err
	}

	r.appointAdmins(ctx, t)
	return nil
}

func isUp(n node) bool  { return n.State != "down" }
func works(n node) bool { return n.State == "alive" || n.State == "drained" }

func (t *target) listNodes(ctx context.Context) ([]node, error) {
	said, err := t.do(ctx, "ddocker", "nodes", "--format", "json")
	if err != nil {
		return nil, fmt.Errorf("\"ddocker nodes\" on %s: %w", t, err)
	}
	return parseNodes(said), nil
}

// await waits until t sees the other host as wanted, and returns what it sees.
func (t *target) await(ctx context.Context, other *target, wanted func(node) bool) (node, error) {
	for end := time.Now().Add(patience); ; {
		nodes, err := t.listNodes(ctx)
		n := node{State: "missing"}
		if i := slices.IndexFunc(nodes, func(n node) bool { return n.ID == other.id || n.Name == other.name }); i >= 0 {
			if n = nodes[i]; wanted(n) {
				return n, nil
			}
		}
		if err == nil {
			err = fmt.Errorf("after %s, %s lists %s as %s %s %s: see \"journalctl -u ddocker\" on %[3]s", patience, t, other, n.State, n.Version, n.Reason)
		}
		if errors.Is(err, errBroken) || time.Now().After(end) || !sleep(ctx, 200*time.Millisecond) {
			return n, err
		}
	}
}

// sleep reports whether the time has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
