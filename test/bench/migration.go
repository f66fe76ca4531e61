package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ddocker/test/lab"
)

// movePatience limits each step of the row moves.
const movePatience = 20 * time.Minute

// workScript answers on port 80. While /busy exists, it writes %[1]d MB again each second, %[2]d MB into its large file.
const workScript = `trap exit TERM; nc -ll -p 80 -e echo here &
while :; do [ ! -e /busy ] || dd if=/dev/urandom of=/work/large bs=1000000 count=%[1]d seek=%[2]d conv=notrunc 2>/dev/null; sleep 1 & wait $!; done`

// mover moves the container "nb", or a volume, back and forth between two followers. Its client asks the leader.
type mover struct {
	*cluster
	from, to string
	flush    func() // writes the disks' caches, so that earlier writes do not slow down a transfer
}

func (b *bench) newMover(c *cluster) *mover {
	m := &mover{cluster: c, from: c.agents[1].name, to: c.agents[2].name, flush: syscall.Sync}
	if b.n == 1 {
		m.flush = func() {}
	}
	return m
}

// migrations measures ddocker move.
func (b *bench) migrations(ctx context.Context, l *lab.Lab) error {
	c, err := b.startThree(ctx, l, b.bin)
	if err != nil {
		return err
	}
	m := b.newMover(c)
	for _, host := range []string{m.from, m.to, c.plain[1].name} {
		if err := c.limitLink(ctx, host, "1gbit"); err != nil {
			return err
		}
	}
	if err := b.moveBytes(ctx, m); err != nil {
		return err
	}
	return b.moveFiles(ctx, m)
}

// moveBytes measures the moves of a container with a large writable layer, and their yardsticks.
func (b *bench) moveBytes(ctx context.Context, m *mover) error {
	mb, work := b.size(b.moveMB, 20), filepath.Join(b.dir, "work")
	defer os.RemoveAll(work)
	changed := min(20, mb/4)
	script := fmt.Sprintf(workScript, changed, mb/4)
	create := func(mb int) error {
		return errors.Join(writeWork(work, mb),
			m.ddocker(ctx, "run", "-d", "--name", "nb", "--label", "ddocker.node="+m.from, "-p", "8080:80", busybox, "sh", "-c", script),
			m.ddocker(ctx, "cp", work, "nb:/work"), m.ddocker(ctx, "stop", "nb"))
	}
	var stopped, running, pause, tarred, byHand sample
	tenth, whole := sample{unit: "MB"}, sample{unit: "MB"}
	if err := create(mb / 10); err != nil {
		return err
	}
	for range b.few() {
		if err := m.move(ctx, &sample{}, &tenth); err != nil {
			return err
		}
	}
	if err := errors.Join(m.ddocker(ctx, "rm", "--force", "nb"), create(mb)); err != nil {
		return err
	}
	for range b.few() {
		for _, step := range []func() error{
			func() error { return m.move(ctx, &stopped, &whole) },
			func() error { return m.tar(ctx, &tarred, work) },
			func() error { return m.moveBusy(ctx, &running, &pause) },
		} {
			if err := step(); err != nil {
				return err
			}
		}
	}
	if err := errors.Join(m.ddocker(ctx, "rm", "--force", "nb"), m.moveByHand(ctx, &byHand, work, script)); err != nil {
		return err
	}
	b.ratio(fmt.Sprintf("link of 1 Gbit/s: move of a stopped container with %d MB ÷ tar", mb), stopped, tarred, 1.3)
	b.ratio(fmt.Sprintf("  of a running one, of which %d MB change", changed), running, tarred, 0)
	b.report("  its pause at a published port, the longest", pause.quantile(1)/1000, "%.1f s", pause.String())
	b.ratio("  that move ÷ commit, save, load and run by hand", running, byHand, 0.4)
	b.ratio(fmt.Sprintf("peak memory of the agents in a move: %d MB ÷ %d MB", mb, mb/10), whole, tenth, flat)
	return nil
}

// flat is how much more memory ten times the job may take: the collector's timing varies.
const flat = 1.2

// moveFiles measures the agents' memory in the move of a volume with many files, and with ten times as many.
func (b *bench) moveFiles(ctx context.Context, m *mover) error {
	files, written := b.size(1_000_000, 2000), 0
	if err := m.ddocker(ctx, "run", "--name", "nb", "--label", "ddocker.node="+m.from, "-v", "many:/many", busybox, "true"); err != nil {
		return err
	}
	took, peaks := [2]sample{}, [2]sample{{unit: "MB"}, {unit: "MB"}}
	for i, n := range []int{files / 10, files} {
		volume, err := m.engine[m.from].VolumeInspect(ctx, "many")
		if err == nil {
			err, written = writeMany(volume.Mountpoint, written, n, 1), n
		}
		if err == nil {
			err = m.move(ctx, &took[i], &peaks[i])
		}
		if err != nil {
			return err
		}
	}
	b.ratio(fmt.Sprintf("  %d files ÷ %d files", files, files/10), peaks[1], peaks[0], flat)
	b.ratio("  the time of those moves", took[1], took[0], 0)
	return m.on(ctx, m.from, "docker rm nb && docker volume rm many")
}

// writeMany adds the files with the numbers from first to below end to a directory. Each has size bytes.
func writeMany(root string, first, end, size int) (err error) {
	noise, content := rand.NewChaCha8([32]byte{}), make([]byte, size)
	for i := first; err == nil && i < end; i++ {
		dir := filepath.Join(root, fmt.Sprint(i%2*i/2000)) // half of them share one
		noise.Read(content)
		err = errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), content, 0o644))
	}
	return err
}

// writeWork recreates a directory with random bytes: half of them in one file, and half in files of 1 MB.
func writeWork(dir string, mb int) error {
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o755)); err != nil {
		return err
	}
	noise := rand.NewChaCha8([32]byte{})
	write := func(name string, mb int) error {
		f, err := os.Create(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		_, err = io.CopyN(f, noise, int64(mb)*1e6)
		return errors.Join(err, f.Close())
	}
	err := write("large", mb/2)
	for i := 0; err == nil && i < mb-mb/2; i++ {
		err = write(fmt.Sprint(i), 1)
	}
	return err
}

// move moves the container. It adds the time of the command, and the memory of the agent that has used most. It returns when the
// source has removed its copy.
func (m *mover) move(ctx context.Context, took, peak *sample) error {
	return m.notePeak(peak, func() error {
		if err := timed(took, func() error { return m.ddocker(ctx, "move", "nb", m.to) }); err != nil {
			return err
		}
		if err := m.on(ctx, m.to, "docker inspect nb"); err != nil {
			return err
		}
		return m.turnAround(ctx)
	})
}

// turnAround waits until the source has no container and no volume left, and makes it the next target.
func (m *mover) turnAround(ctx context.Context) error {
	m.from, m.to = m.to, m.from
	return m.awaitEmpty(ctx, m.to)
}

// awaitEmpty waits until a host has no container and no volume.
func (m *mover) awaitEmpty(ctx context.Context, host string) error {
	ctx, cancel := context.WithTimeout(ctx, movePatience)
	defer cancel()
	return lab.Poll(ctx, func() error {
		return m.on(ctx, host, `left=$(docker ps -aq && docker volume ls -q) && [ -z "$left" ]`)
	})
}

// notePeak does a job, and adds the memory of the agent that has used most meanwhile.
func (m *mover) notePeak(peak *sample, job func() error) error {
	m.flush()
	agents, err := m.processes()
	for _, pid := range agents {
		err = errors.Join(err, forgetPeak(pid))
	}
	if err != nil {
		return err
	}
	err = job()
	var most int64
	for _, pid := range agents {
		used, fault := memory(pid, "VmHWM")
		most, err = max(most, used), errors.Join(err, fault)
	}
	peak.values = append(peak.values, float64(most)/1e6)
	return err
}

// tar adds the time that tar needs to send a directory to the next target.
func (m *mover) tar(ctx context.Context, took *sample, dir string) error {
	unpacked, err := os.MkdirTemp(m.lab.Dir, "unpacked-")
	if err != nil {
		return err
	}
	m.flush()
	err = m.pipe(ctx, took, m.from, m.to, "tar -b 256 -cC "+dir+" .", "tar -b 256 -BxC "+unpacked)
	return errors.Join(err, os.RemoveAll(unpacked))
}

// moveBusy moves the container while it runs and writes. The pause is the longest time in which its port does not answer at the
// third host. The container is stopped before and after.
func (m *mover) moveBusy(ctx context.Context, took, pause *sample) error {
	address, err := m.address(m.agents[0].name)
	if err == nil {
		err = errors.Join(m.ddocker(ctx, "start", "nb"), m.ddocker(ctx, "exec", "nb", "touch", "/busy"))
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, movePatience)
	defer cancel()
	port := net.JoinHostPort(address, "8080")
	if err := lab.Poll(ctx, func() error { return knock(port) }); err != nil {
		return err
	}
	moved := make(chan error, 1)
	go func() { moved <- m.move(ctx, took, &sample{}) }()
	var longest time.Duration
	for last, over := time.Now(), false; !over && ctx.Err() == nil; <-time.After(50 * time.Millisecond) {
		ended := len(moved) > 0
		if knock(port) == nil {
			longest, last, over = max(longest, time.Since(last)), time.Now(), ended
		} else if ended && time.Since(last) > patience {
			return errors.Join(<-moved, errors.New("the container does not answer after its move"))
		}
	}
	pause.add(longest)
	return errors.Join(<-moved, m.ddocker(ctx, "stop", "nb"))
}

// knock returns nil if the container answers.
func knock(address string) error {
	const timeout = 500 * time.Millisecond
	conn, err := net.DialTimeout("tcp", address, timeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(timeout))
	_, err = conn.Read(make([]byte, 8))
	return err
}

// moveByHand takes a container with the same files from one plain engine to another. Once is enough for a yardstick that is so
// much slower.
func (m *mover) moveByHand(ctx context.Context, took *sample, work, script string) error {
	from, to := m.plain[0].name, m.plain[1].name
	if err := m.on(ctx, from, `docker run -d --name nb busybox sh -c "$1" && docker cp "$2" nb:/work`, script, work); err != nil {
		return err
	}
	m.flush()
	err := timed(took, func() error {
		if err := m.on(ctx, from, "docker stop nb && docker commit nb by-hand"); err != nil {
			return err
		}
		if err := m.pipe(ctx, &sample{}, from, to, "docker save by-hand", "docker load"); err != nil {
			return err
		}
		return m.on(ctx, to, "docker run -d --name nb -p 80 by-hand")
	})
	const remove = "docker rm -f nb && docker rmi by-hand"
	return errors.Join(err, m.on(ctx, from, remove), m.on(ctx, to, remove))
}

// pipe connects a command on one host with a command on another by plain TCP, and adds the time until both have ended.
func (m *mover) pipe(ctx context.Context, took *sample, from, to, send, receive string) error {
	address, err := m.address(to)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, movePatience)
	defer cancel()
	received := make(chan error, 1)
	go func() {
		received <- m.on(ctx, to, `exec busybox nc -l -p 9999 -e /bin/bash -c "$1 >/dev/null"`, receive)
	}()
	if err := lab.Poll(ctx, func() error { return m.on(ctx, to, `[ -n "$(ss -Hltn sport = :9999)" ]`) }); err != nil {
		return err
	}
	return timed(took, func() error {
		if err := m.on(ctx, from, send+" >/dev/tcp/"+address+"/9999"); err != nil {
			return err
		}
		return <-received
	})
}

func (m *mover) address(host string) (string, error) {
	text, err := os.ReadFile(filepath.Join(m.lab.Dir, host, "address"))
	return strings.TrimSpace(string(text)), err
}

func (m *mover) ddocker(ctx context.Context, args ...string) error {
	return m.on(ctx, m.agents[0].name, `exec ddocker "$@"`, args...)
}

// on runs a script of bash with these arguments on a host.
func (m *mover) on(ctx context.Context, host, script string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, movePatience)
	defer cancel()
	cmd := exec.CommandContext(ctx, m.lab.Script(), append([]string{"exec", strings.TrimPrefix(host, "h"), "bash", "-c", script, "bash"}, args...)...)
	cmd.Env, cmd.WaitDelay = append(os.Environ(), m.lab.Env()...), time.Second
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %s %q: %w: %s", host, script, args, err, out)
	}
	return nil
}
