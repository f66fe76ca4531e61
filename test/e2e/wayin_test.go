package e2e

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/test/lab"
)

// wayIn is a cluster with two users on laptops, who ask h1. Their containers are on h2 and h3.
type wayIn struct {
	*lab.Lab
	alice, bob *lab.Laptop
}

// wayInContainers makes an image of this machine's busybox, rsync, git and ssh-add, without bash,
// sshd and sftp-server, and an image of nothing but busybox's one file.
const wayInContainers = `
mkdir -p root/{bin,etc,tmp,root,home/ann}; cd root
cp "$(command -v busybox)" bin/; tar -c bin | ddocker import - bare
for name in $(busybox --list); do [ $name = busybox ] || ln -s busybox bin/$name; done
programs="/usr/bin/rsync /usr/bin/git /usr/bin/ssh-add"
cp --parents $programs $(ldd $programs | grep -o '\s/\S*' | sort -u) .
ln -s git usr/bin/git-upload-pack; ln -s git usr/bin/git-receive-pack
printf 'root:x:0:0::/root:/bin/bash\nann:x:1000:1000::/home/ann:/bin/false\n' >etc/passwd
printf 'root:x:0:\nann:x:1000:\nstaff:x:50:ann\n' >etc/group
echo secret >etc/secret; chmod 600 etc/secret; echo ours >etc/ours; chown :50 etc/ours; chmod 640 etc/ours
mkdir etc/profile.d; echo 'PATH=/bin; for f in /etc/profile.d/*.sh; do [ ! -e $f ] || . $f; done' >etc/profile
chmod 1777 tmp; cp -p etc/secret home/ann/diary; chown -R 1000:1000 home/ann
tar --numeric-owner -c . | ddocker import - tools
docker network create inner
run() { docker run -d --stop-signal KILL --name "$1" -l ddocker.node="$2" "${@:3}"; }
run Box h2 --init --network inner tools sh -c 'echo hello >/tmp/index.html; httpd -p "[::1]:80" -h /tmp; httpd -p $(hostname -i):81 -h /tmp
	nc -ll -p 9 -e sleep 9999 & exec nc -ll -p 7 -e cat'
run bare h2 --network inner bare busybox nc -ll -p 5432 -e busybox echo neighbour
run locked h3 --network none --read-only --cap-drop ALL --user ann tools httpd -f -p 127.0.0.1:8080 -h /etc
`

func TestWayIn(t *testing.T) {
	w := wayIn{Lab: bare(t)}
	w.Cluster(t)
	w.alice, w.bob = w.Host(1).NewLaptop(t, "alice"), w.Host(1).NewLaptop(t, "bob")
	w.alice.Want(t, wayInContainers, "")
	before := rightsOf(t, w.Host(3))
	t.Run("ssh", w.ssh)
	if after := rightsOf(t, w.Host(3)); after != before {
		t.Errorf("a thread in a container has changed the whole agent from\n%s\nto\n%s", before, after)
	}
	t.Run("terminal", w.terminal)
	t.Run("signal", w.signal)
	t.Run("forward", w.forward)
	t.Run("crowd", w.crowd)
	t.Run("users", w.users)
	t.Run("killed client", w.killedClient)
	t.Run("restarts", w.restarts)
	t.Run("removed user", w.removedUser)
}

// rightsOf returns the user, groups, capabilities and umask of a host's agent.
func rightsOf(t *testing.T, h *lab.Host) string {
	agent, err := h.AgentProcess()
	status, fault := os.ReadFile(string(agent) + "/status")
	if err := errors.Join(err, fault); err != nil {
		t.Fatal(err)
	}
	return strings.Join(regexp.MustCompile(`(Uid|Gid|Groups|CapEff|Umask):.*`).FindAllString(string(status), -1), "\n")
}

// localPort matches a line of "ddocker forward" with an address.
const localPort = `http://127.0.0.1:(\d+)/\n`

func (w wayIn) forward(t *testing.T) {
	// The container has no network, and its server listens on localhost only.
	found := w.alice.Start(t, "ddocker forward locked")
	port := found.Expect(t, `(?s)locked listens on 8080 \(httpd\)\..*`+localPort)[1]
	w.alice.Want(t, "curl -sS 127.0.0.1:"+port+"/ours '[::1]:"+port+"/ours'", "^ours\nours\n$")
	w.alice.Want(t, "! setpriv --reuid 4242 curl -s 127.0.0.1:"+port+"/ours '[::1]:"+port+"/ours'", "^$")
	found.Expect(t, "user 4242 was refused")
	w.alice.Want(t, "! ddocker forward Box "+port+":80", `cannot use port \d+ of this machine \(address already in use\): "ddocker forward Box 0:80"`)

	// A server that starts later and describes itself as Jupyter does. Its port is taken on the laptop.
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	w.alice.Want(t, fmt.Sprintf(`docker exec -d -e JUPYTER_RUNTIME_DIR=/dev/shm locked sh -c \
		'echo "{\"port\":%d,\"base_url\":\"/nb/\",\"token\":\"a b\"}" >/dev/shm/jpserver-$$.json; exec httpd -f -p %[1]d'`, taken.Addr().(*net.TCPAddr).Port), "")
	found.Expect(t, `so another local port is used.\nhttp://127.0.0.1:\d+/nb/\?token=a\+b\n`)

	named := w.alice.Start(t, "ddocker forward Box 0:81 0:82")
	ports := named.Expect(t, localPort+"No program of Box listens on 82 yet.\n"+localPort)
	w.alice.Want(t, "curl -s localhost:"+ports[1]+"; ! curl -s localhost:"+ports[2], "^hello\n$")
	named.Expect(t, "container Box on host h2: nothing listens on port 82")
}

// echoing returns a connection through which one byte has gone to a container and back.
func echoing(port string) (*net.TCPConn, error) {
	conn, err := net.Dial("tcp", "127.0.0.1:"+port)
	if err != nil {
		return nil, err
	}
	conn.SetDeadline(time.Now().Add(2 * time.Minute))
	conn.Write([]byte{0})
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		conn.Close()
		return nil, err
	}
	return conn.(*net.TCPConn), nil
}

// awaitEcho is echoing for a container that may not be ready yet.
func awaitEcho(t *testing.T, port string) (conn *net.TCPConn) {
	t.Helper()
	lab.Eventually(t, time.Minute, func() (err error) {
		conn, err = echoing(port)
		return err
	})
	t.Cleanup(func() { conn.Close() })
	return conn
}

// 200 connections are open at once. Each gets its own bytes back after it has closed its half.
func (w wayIn) crowd(t *testing.T) {
	port := w.alice.Start(t, "ddocker forward Box 0:7").Expect(t, localPort)[1]
	conns := make([]*net.TCPConn, 200)
	var all errgroup.Group
	all.SetLimit(2) // the backlog of busybox's nc
	for i := range conns {
		all.Go(func() (err error) { conns[i], err = echoing(port); return err })
	}
	if err := all.Wait(); err != nil {
		t.Fatal(err)
	}
	all.SetLimit(-1)
	for _, conn := range conns {
		all.Go(func() error {
			defer conn.Close()
			sent := bytes.Repeat([]byte(rand.Text()), 2000)
			conn.Write(sent)
			conn.CloseWrite()
			if got, err := io.ReadAll(conn); err != nil || !bytes.Equal(got, sent) {
				return fmt.Errorf("%d bytes of %d came back, or others: %v", len(got), len(sent), err)
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		t.Fatal(err)
	}
}

func (w wayIn) users(t *testing.T) {
	for _, command := range []string{"ddocker forward Box 0:80", "ssh Box.ddocker true"} {
		w.bob.Want(t, "! "+command, "container Box belongs to alice")
	}
	log := w.Host(3).DDocker(t, "audit", "-n", "10000")
	for _, entry := range []string{`bob .* 403 .*/Box/ports`, `bob .* 403 .*/Box/login`, `alice .* 101 .*/Box/dial\?port=7`,
		`alice .*/Box/sftp\?user=ann`, `alice .*/Box/listen\?path=`, `alice .*/Box/accept`, `alice .*/Box/exec`, `alice .*/signals`} {
		if !regexp.MustCompile(entry).MatchString(log) {
			t.Errorf("the audit log has no %s", entry)
		}
	}
}

// sessions opens a shell, a command and sftp in Box, with a listener on port 4000 there.
func (w wayIn) sessions(t *testing.T) []*lab.Job {
	jobs := []*lab.Job{
		w.alice.Start(t, `ssh -tt -R 4000:localhost:1 Box.ddocker <<<'echo $((6*7)); sleep 777'`),
		w.alice.Start(t, `ssh Box.ddocker 'while echo 42; do sleep 0.01; done | cat'`),
		w.alice.Start(t, `mkfifo in$$; exec 3<>in$$; echo 'ls /42' >&3; sftp Box.ddocker <&3`),
		w.alice.Start(t, `ssh Box.ddocker 'echo 42 >&2; while :; do echo; echo >&2; sleep 0.01; done' >/dev/null`), // an engine loses it when both outputs break
	}
	for _, j := range jobs {
		j.Expect(t, "42")
	}
	return jobs
}

// awaitTidy waits until Box has no process of a session and no socket of the agent, and the agent has
// no thread in a container.
func (w wayIn) awaitTidy(t *testing.T) {
	t.Helper()
	agent, err := w.Host(2).AgentProcess()
	if err != nil {
		t.Fatal(err)
	}
	left := regexp.MustCompile(`sleep 777|/bin/sh|0100007F:0FA0 00000000:0000|0100007F:000[79] (\S+ +){6}[1-9]`)
	lab.Eventually(t, time.Minute, func() error {
		if out := w.Host(2).Docker(t, "exec", "Box", "sh", "-c", "ps; cat /proc/net/tcp"); left.MatchString(out) {
			return fmt.Errorf("%s is left:\n%s", left.FindString(out), out)
		}
		own, _ := os.Readlink(string(agent) + "/ns/net")
		threads, _ := filepath.Glob(string(agent) + "/task/*/ns/net")
		for _, link := range threads {
			if to, _ := os.Readlink(link); to != "" && to != own {
				return fmt.Errorf("%s is %s", link, to)
			}
		}
		return nil
	})
}

func (w wayIn) killedClient(t *testing.T) {
	jobs := w.sessions(t)
	background := w.alice.Start(t, `ssh Box.ddocker 'sleep 888 >/tmp/log 2>&1 & while echo 42; do sleep 0.01; done'`)
	background.Expect(t, "42")
	quiet := w.alice.Start(t, `ssh Box.ddocker "exec sh -c 'mkfifo go; echo 42; cat go >log; touch evaluated'"`)
	quiet.Expect(t, "42")
	quiet.Kill()
	// The server on port 9 ignores the end of its input, so only the agents can end these connections.
	for _, host := range []string{"$DDOCKER_HOST", w.Host(1).Agent()} {
		forward := w.alice.Start(t, "ddocker -H "+host+" forward Box 0:9")
		conn, err := net.Dial("tcp", "127.0.0.1:"+forward.Expect(t, localPort)[1])
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		jobs = append(jobs, forward)
	}
	w.alice.Want(t, `until [ $(docker exec Box netstat -tn | grep -c ' 127.0.0.1:9 .*ESTABLISHED') -ge 2 ]; do sleep 0.1; done`, "")
	for _, j := range append(jobs, background) {
		j.Kill()
	}
	w.awaitTidy(t)
	w.alice.Want(t, `docker exec -w /root Box sh -c 'echo >go; until [ -e evaluated ]; do sleep 0.1; done'`, "")
	w.alice.Want(t, `docker exec Box ps; until [ "$(docker inspect -f {{.ExecIDs}} Box)" = [] ]; do sleep 0.1; done`, "sleep 888")
	w.noGoroutines(t, 2)
	w.noGoroutines(t, 1)
}

// noGoroutines restarts an agent with SIGQUIT, at which it prints all of its goroutines.
func (w wayIn) noGoroutines(t *testing.T, host int) {
	t.Helper()
	before := len(w.Host(host).AgentLog())
	if err := w.Do("halt", fmt.Sprint(host), "QUIT"); err != nil {
		t.Fatal(err)
	}
	stacks := w.Host(host).AgentLog()[before:]
	w.Host(host).StartAgent(t)
	if !strings.Contains(stacks, "api/streams/open.go") {
		t.Errorf("h%d has not printed its goroutines:\n%s", host, stacks)
	}
	ours := regexp.MustCompile(`/(ways|raw|local/signals|local/input|streams/stream)\.go|engine/inside|pkg/sftp`)
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		if ours.MatchString(stack) && !strings.Contains(stack, "HangUpOrphans") { // that ends by itself, soon after a start
			t.Errorf("h%d still has %s", host, stack)
		}
	}
}

// wantEnd fails unless the connection ends without another byte.
func wantEnd(t *testing.T, conn net.Conn) {
	t.Helper()
	if rest, err := io.ReadAll(conn); len(rest) > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("want the end of the connection, got %q, %v", rest, err)
	}
}

// One forward outlives the agent that it asks, the holder, a restart and a move of its container.
func (w wayIn) restarts(t *testing.T) {
	w.alice.Want(t, "until ddocker exec Box true; do sleep 0.1; done", "")
	forward := w.alice.Start(t, "ddocker forward Box 0:7")
	port := forward.Expect(t, localPort)[1]
	for _, h := range []*lab.Host{w.Host(1), w.Host(2)} {
		conn, jobs := awaitEcho(t, port), w.sessions(t)
		h.KillAgent(t)
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("after the death of %s's agent, a connection ends with %v", h.Name(), err)
		}
		for _, j := range jobs {
			j.Expect(t, `connection to container Box was lost`)
		}
		if code := jobs[1].Wait(t); code != 255 {
			t.Errorf("a command whose stream broke off has the exit code %d", code)
		}
		h.StartAgent(t)
		w.awaitTidy(t)
	}
	conn := awaitEcho(t, port)
	w.alice.Want(t, "docker stop Box; ! ssh Box.ddocker", `container Box on host h2: it is not running: start it with "ddocker start Box"`)
	wantEnd(t, conn)
	forward.Expect(t, "Waiting for Box: it is not running")
	w.alice.Want(t, "docker start Box", "")
	forward.Expect(t, "(?s)not running.*Box is back")
	awaitEcho(t, port)
	w.alice.Want(t, "docker rm -f Box; docker run -d --name Box -l ddocker.node=h1 busybox nc -ll -p 7 -e cat", "")
	awaitEcho(t, port)
}

// Package api/streams has the test of how soon this happens.
func (w wayIn) removedUser(t *testing.T) {
	forward, shell := w.alice.Start(t, "ddocker forward Box 0:7"), w.alice.Start(t, "ssh locked.ddocker 'echo 42; sleep 777'")
	conn := awaitEcho(t, forward.Expect(t, localPort)[1])
	shell.Expect(t, "42")
	w.Host(3).DDocker(t, "user", "rm", "-y", "alice")
	wantEnd(t, conn)
	for _, j := range []*lab.Job{forward, shell} {
		if j.Wait(t) == 0 {
			t.Error("exit code 0")
		}
		j.Expect(t, "a client certificate of this cluster is needed")
	}
}
