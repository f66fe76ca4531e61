package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/docker/docker/api/types/image"
)

// images measures transfers of images between hosts. The comparison is docker save | docker load
// between two plain engines.
func (b *bench) images(ctx context.Context, c *cluster) error {
	lower, err := newLayer(1, int64(b.size(317e6, 1e6)))
	if err != nil {
		return err
	}
	upper, err := newLayer(2, int64(b.size(283e6, 1e6)))
	if err != nil {
		return err
	}
	base := picture{"bench-base:latest", []layer{lower, upper}}
	m, err := b.newMoves(ctx, c)
	if err != nil {
		return err
	}
	if err := b.fromNothing(ctx, m, base); err != nil {
		return err
	}
	if err := b.onBase(ctx, m, base); err != nil {
		return err
	}
	return b.commit(ctx, m)
}

// fromNothing transfers the image to a host that has none of its layers, and leaves it there.
func (b *bench) fromNothing(ctx context.Context, m *moves, base picture) error {
	if err := errors.Join(m.source().take(ctx, base), m.c.plain[0].take(ctx, base)); err != nil {
		return err
	}
	var ours, plain sample
	cpu, peak := sample{unit: "s"}, sample{unit: "MB"}
	for i := range b.few() {
		if i > 0 {
			if err := m.again(ctx, base); err != nil {
				return err
			}
			if _, err := m.c.plain[1].ImageRemove(ctx, base.name, image.RemoveOptions{}); err != nil {
				return err
			}
		}
		one, err := m.bring(ctx, base.name, m.c.agents[1])
		if err != nil {
			return err
		}
		ours.add(one.took)
		cpu.values = append(cpu.values, one.cpu.Seconds())
		peak.values = append(peak.values, float64(one.peak)/1e6)
		if err := m.plain(ctx, &plain, base.name); err != nil {
			return err
		}
	}
	b.ratio("image of 600 MB to another host ÷ docker save | docker load", ours, plain, 0.5)
	b.report("  CPU of the source's engine, the most", cpu.quantile(1), "%.2f s", cpu.String())
	b.report("  peak memory of the agents, the most", peak.quantile(1), "%.1f MB", peak.String())
	return nil
}

// onBase transfers images whose lower layers the receiver has. Each has a new top layer.
func (b *bench) onBase(ctx context.Context, m *moves, base picture) error {
	var ours, plain sample
	wire := sample{unit: "×"}
	for i := range b.few() {
		top, err := newLayer(byte(100+i), int64(b.size(10e6, 1e6)))
		if err != nil {
			return err
		}
		p := picture{fmt.Sprintf("bench-top:%d", i), append(slices.Clip(base.layers), top)}
		if err := m.source().take(ctx, p); err != nil {
			return err
		}
		one, err := m.bring(ctx, p.name, m.c.agents[1])
		if err == nil && i == 0 { // once is enough for a yardstick that is so much slower
			err = errors.Join(m.c.plain[0].take(ctx, p), m.plain(ctx, &plain, p.name))
		}
		if err != nil {
			return err
		}
		ours.add(one.took)
		wire.values = append(wire.values, float64(one.wire)/float64(top.moved))
		if _, err := m.source().ImageRemove(ctx, p.name, image.RemoveOptions{}); err != nil {
			return fmt.Errorf("remove %s from the cluster: %w", p.name, err)
		}
	}
	b.atLeast("10 MB more on that image: docker save | docker load ÷ its time", plain.median()/ours.median(), "%.1f×", 20, fmt.Sprintf("%s ÷ %s", plain, ours))
	b.limited("  bytes over the wire ÷ missing bytes, the most", wire.quantile(1), "%.3f×", 1.02, wire.String())
	return nil
}

// moves transfers images from the cluster's first agent to the others.
type moves struct {
	c      *cluster
	engine string   // process of the source's engine
	agents []string // processes of the agents
	flush  func()   // writes the disks' caches, so that earlier writes do not slow down a transfer
}

// newMoves sets the number of copies to one, so that the cluster makes none by itself.
func (b *bench) newMoves(ctx context.Context, c *cluster) (*moves, error) {
	m := &moves{c: c, flush: syscall.Sync}
	if b.n == 1 {
		m.flush = func() {}
	}
	var err error
	if m.agents, err = c.processes(); err != nil {
		return nil, err
	}
	if m.engine, err = c.engineProcess(m.source().name); err != nil {
		return nil, err
	}
	return m, m.source().oneCopy(ctx)
}

func (m *moves) source() *site { return m.c.agents[0] }

func (s *site) oneCopy(ctx context.Context) error {
	was, err := s.ask(ctx, http.MethodGet, "/ddocker/settings?format=file", nil)
	if err != nil {
		return err
	}
	var text bytes.Buffer
	_, err = text.ReadFrom(was)
	if err := errors.Join(err, was.Close()); err != nil {
		return err
	}
	replicas := regexp.MustCompile(`("image_replicas": )\d+`)
	if !replicas.Match(text.Bytes()) {
		return fmt.Errorf("find image_replicas in the settings:\n%s", &text)
	}
	now, err := s.ask(ctx, http.MethodPost, "/ddocker/settings?name=bench", bytes.NewReader(replicas.ReplaceAll(text.Bytes(), []byte("${1}1"))))
	if err != nil {
		return err
	}
	return now.Close()
}

// cost is the cost of a transfer.
type cost struct {
	took time.Duration
	wire int64         // bytes that the receiver received
	cpu  time.Duration // CPU time of the source's engine
	peak int64         // memory of the agent that used most, in bytes
}

// bring transfers the image to the receiver.
func (m *moves) bring(ctx context.Context, name string, receiver *site) (is cost, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	m.flush()
	for _, pid := range m.agents {
		if err := forgetPeak(pid); err != nil {
			return is, err
		}
	}
	if err := m.meter(&is, receiver.name, -1); err != nil {
		return is, err
	}
	began := time.Now()
	told, err := m.source().ask(ctx, http.MethodPost, "/ddocker/images/"+name+"/replicate?hosts="+receiver.name, nil)
	if err != nil {
		return is, err
	}
	err = errors.Join(outcome(told), told.Close())
	is.took = time.Since(began)
	if err != nil {
		return is, fmt.Errorf("replicate %s: %w", name, err)
	}
	if _, err := m.c.engine[receiver.name].ImageInspect(ctx, name); err != nil {
		return is, fmt.Errorf("after %s was brought to %s: %w", name, receiver.name, err)
	}
	for _, pid := range m.agents {
		most, err := memory(pid, "VmHWM")
		if err != nil {
			return is, err
		}
		is.peak = max(is.peak, most)
	}
	return is, m.meter(&is, receiver.name, 1)
}

// meter adds the counters to the cost, or subtracts them if sign is -1.
func (m *moves) meter(is *cost, receiver string, sign int64) error {
	wire, _, err := m.c.traffic(receiver)
	if err != nil {
		return err
	}
	cpu, err := cpuTime(m.engine)
	is.wire += sign * wire
	is.cpu += time.Duration(sign) * cpu
	return err
}

// plain transfers the image between plain engines.
func (m *moves) plain(ctx context.Context, s *sample, name string) error {
	m.flush()
	return timed(s, func() error { return saveLoad(ctx, m.c.plain[0], m.c.plain[1], name) })
}

// again removes the image from all hosts except the source.
func (m *moves) again(ctx context.Context, p picture) error {
	if _, err := m.source().ImageRemove(ctx, p.name, image.RemoveOptions{}); err != nil {
		return fmt.Errorf("remove %s from the cluster: %w", p.name, err)
	}
	return m.source().take(ctx, p)
}
