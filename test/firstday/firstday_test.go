//go:build firstday

package firstday

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"ddocker/test/lab"
	"ddocker/test/manual"
)

// machine gives a host its own /etc and /usr, the account alice, and an sshd that forwards only on the jump host.
const machine = `
for dir in /etc /usr; do
	[ "$(findmnt -no FSTYPE $dir)" != overlay ] || continue
	mkdir -p /run/own/{upper,work}$dir
	mount -nt overlay -o lowerdir=$dir,upperdir=/run/own/upper$dir,workdir=/run/own/work$dir overlay $dir
done
mkdir -p /run/{home,sshd,ddocker}
groupadd -f ddocker
useradd -lm -d /run/home/alice -s /bin/bash -G ddocker -p "$(perl -e 'print crypt "secret", q($6$salt)')" alice
useradd -lm -d /run/home/bob -s /bin/bash -p '*' bob
rm -f /etc/ssh/ssh_host_*; ssh-keygen -qN '' -t ed25519 -f /etc/ssh/ssh_host_ed25519_key
printf '%s\n' 'AllowTcpForwarding FORWARDS' 'AuthorizedKeysFile /etc/ssh/members' 'Subsystem sftp internal-sftp' 'PidFile /run/sshd.pid' >/etc/ssh/sshd_config
`

// site has the hosts gpu1 to gpu3, a jump host and alice's laptop.
type site struct {
	*lab.Lab
	jump, laptop *lab.Host
	net          string // the addresses, without their last number
}

// root runs a script on a machine.
func (s *site) root(t *testing.T, h *lab.Host, script string) string {
	t.Helper()
	out, err := s.command(t.Context(), h, "bash", "--norc", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %s: %v\n%s", h.Name(), script, err, out)
	}
	return string(out)
}

func (s *site) command(ctx context.Context, h *lab.Host, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.Script(), append([]string{"inside", h.Name()[1:]}, args...)...)
	cmd.Env, cmd.WaitDelay = append(os.Environ(), s.Env()...), time.Second
	return cmd
}

func newSite(t *testing.T) *site {
	if err := lab.Build(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	l := lab.StartForTest(t, 5)
	s := &site{Lab: l, jump: l.Host(4), laptop: l.Host(5)}
	s.net = strings.TrimSpace(s.root(t, s.jump, "cat "+l.Dir+"/net")) + "."
	s.Host(2).GPUs(t, "gpu model=NVIDIA TITAN Xp")
	for _, h := range l.Hosts() {
		s.root(t, h, strings.Replace(machine, "FORWARDS", map[bool]string{true: "yes", false: "no"}[h == s.jump], 1))
	}
	key := s.want(t, "mkdir .ssh; ssh-keygen -qN '' -t ed25519 -f .ssh/id_ed25519; cat .ssh/id_ed25519.pub", `ssh-ed25519 \S+`)
	var join []string
	for i, h := range l.Hosts()[:4] {
		s.root(t, h, "echo "+key+" >/etc/ssh/members; /usr/sbin/sshd -E /run/sshd.log")
		if h == s.jump || i == 0 { // alice has never used the others
			public := strings.TrimSpace(s.root(t, h, "cat /etc/ssh/ssh_host_ed25519_key.pub"))
			s.want(t, fmt.Sprintf("echo %s%d %s >>.ssh/known_hosts", s.net, i+1, public), "")
		}
		if h == s.jump {
			break
		}
		s.root(t, h, `install -D "$(command -v ddocker)" /usr/local/bin/ddocker
			ln -s "${DDOCKER_HOST#unix://}" /run/ddocker/ddocker.sock; echo 'printf "Quota: 3 of 10 GB"' >/run/home/alice/.bashrc`)
		h.StartAgent(t, append(join, "--name", fmt.Sprint("gpu", i+1))...)
		join = []string{"--join", s.net + "1", "--token", strings.TrimSpace(h.DDocker(t, "token"))}
	}
	s.want(t, fmt.Sprintf(`printf 'Host gpu1\n HostName %[1]s1\n ProxyJump gate\n RequestTTY force\nHost gate\n HostName %[1]s4\n' >.ssh/config`, s.net), "")
	s.root(t, s.jump, "iptables -A OUTPUT -p tcp --dport 7722 -j DROP")
	s.wall(t, "-A")
	s.root(t, s.Host(2), `cd "$(mktemp -d -p /run)"; mkdir bin; cp "$(command -v busybox)" bin/; bin/busybox --install -s bin
		for f in $(find bin -type l); do ln -sf busybox $f; done
		tar -c . | ddocker import -c 'CMD ["nc","-ll","-p","8888","-e","echo","notebook"]' - notebook; ddocker image share notebook`)
	lab.Eventually(t, time.Minute, func() error {
		if out := s.Host(1).DDocker(t, "raft", "status"); !regexp.MustCompile(`Voters: +3`).MatchString(out) {
			return fmt.Errorf("not all hosts vote:\n%s", out)
		}
		return nil
	})
	return s
}

// wall adds (-A) or deletes (-D) the rule by which the laptop reaches only the jump host.
func (s *site) wall(t *testing.T, verb string) {
	s.root(t, s.laptop, fmt.Sprintf("iptables %s OUTPUT -o eth0 ! -d %s4 -j DROP", verb, s.net))
}

// asAlice prepares a script that alice runs on a machine.
func (s *site) asAlice(t *testing.T, h *lab.Host, script string) *exec.Cmd {
	return s.command(t.Context(), h, "setpriv", "--reuid=alice", "--regid=alice", "--init-groups", "env", "-i", "-C", "/run/home/alice",
		"HOME=/run/home/alice", "USER=alice", "TERM=dumb", "PATH=/usr/local/bin:/usr/bin:/bin", "bash", "--norc", "-ec", script)
}

// typeIn runs a script as alice, in a terminal of the laptop, and returns the screen. She answers questions for her password.
func (s *site) typeIn(t *testing.T, script string) (string, error) {
	return manual.Type(s.asAlice(t, s.laptop, script), 200, func(screen string) string {
		if strings.HasSuffix(screen, "password: ") {
			return "secret\n"
		}
		return ""
	})
}

// want returns the part of the screen that matches. The script must succeed.
func (s *site) want(t *testing.T, script, pattern string) string {
	t.Helper()
	began := time.Now()
	screen, err := s.typeIn(t, script)
	found := regexp.MustCompile(pattern).FindStringSubmatch(screen)
	if err != nil || found == nil {
		t.Fatalf("%s: %v; want %q, got:\n%s", script, err, pattern, screen)
	}
	t.Logf("%.1f s: %s\n%s", time.Since(began).Seconds(), script, screen)
	return found[0]
}

var update = flag.Bool("update", false, "write the real output into the page")

// playPage types the page's console blocks. The first one must work on hosts without clients, as the README installs them.
func (s *site) playPage(t *testing.T) {
	page, err := manual.Read("../../docs/use/first-day.md")
	if err != nil {
		t.Fatal(err)
	}
	machines := map[string]*lab.Host{"gpu1": s.Host(1), "laptop": s.laptop}
	r := manual.Reader{Page: page, Width: 120, Update: *update, Shell: func(step *manual.Step) *exec.Cmd {
		return s.asAlice(t, machines[step.Machine], step.Command)
	}}

	r.Upto(t, "scp")
	// The host's own program stands in for the client of the page's system.
	s.root(t, s.Host(1), "mkdir -p /usr/share/ddocker/clients/linux-amd64; ln -f /usr/local/bin/ddocker /usr/share/ddocker/clients/linux-amd64/")
	r.Finish(t)
}

// awaitFile is a function of the shell that waits until a file has a word.
const awaitFile = `await() { until grep -qs "$1" "$2"; do sleep 0.1; done; }; `

// awaitNoSSH waits until alice has no ssh left.
const awaitNoSSH = "while pgrep -u alice -x ssh >/dev/null; do sleep 0.1; done"

// forwards fetches the notebook's page many times at once.
const forwards = awaitFile + `./ddocker forward nb 9000:8888 >forward.log 2>&1 & await 9000 forward.log
	seq 30 | xargs -P 30 -I{} bash -c 'cat </dev/tcp/127.0.0.1/9000' | grep -c notebook; kill $!; rm forward.log`

func TestFirstDay(t *testing.T) {
	s := newSite(t)
	s.playPage(t)
	step := func(name string, play func(t *testing.T)) {
		if !t.Run(name, play) {
			t.FailNow()
		}
	}
	step("behind the jump host", func(t *testing.T) {
		s.want(t, forwards, "^30\n")
		s.want(t, "head -c 20M /dev/urandom >big; scp -q big nb.ddocker:/; ./ddocker exec -i nb cat <big | cmp - big; ./ddocker cp -q nb:/big back; cmp big back", "")
		s.want(t, "grep -rho 'ssh://[^\"]*' .docker/contexts/meta", "ssh://gpu1/run/ddocker/ddocker.sock")
		s.want(t, awaitFile+`set -m; ./ddocker run --rm busybox sh -c 'trap "echo caught; exit" INT; echo ready; while sleep 1; do :; done' >run.log 2>&1 &
			await ready run.log; kill -INT -$!; wait $! || true; cat run.log`, "caught")
		s.want(t, awaitFile+`./ddocker exec nb sh -c 'echo ready; sleep 1d' >exec.log 2>&1 & await ready exec.log
			kill $(pgrep -P $! -x ssh); ! wait $! && cat exec.log`, "ssh has lost its connection")
		s.want(t, awaitNoSSH, "")
	})
	step("a shared ssh outlives the command that has started it", func(t *testing.T) {
		s.want(t, awaitFile+`cp .ssh/config plain; printf 'Host gpu1\n ControlMaster auto\n ControlPath ~/.ssh/%%C\n' >>.ssh/config
			./ddocker exec nb sh -c 'echo ready; until [ -e /second ]; do sleep 1; done' >first.log & await ready first.log
			./ddocker exec nb sh -c 'touch /second; until [ -e /third ]; do sleep 1; done; echo whole' & wait %1
			./ddocker exec nb touch /third; wait $!; cp plain .ssh/config; `+awaitNoSSH, "^whole\n$")
	})
	step("no more than the account", func(t *testing.T) {
		s.want(t, "! ./ddocker token", "alice is not an admin")
		s.Host(1).DDocker(t, "user", "role", "-y", "alice", "admin")
		s.want(t, "./ddocker token", "Valid for")
		s.Host(1).DDocker(t, "user", "role", "-y", "alice", "user")
		s.want(t, "! ./ddocker token", "alice is not an admin")
		s.want(t, "! ./ddocker login ssh://bob@gpu1", "(?s)join its group.*no agent has answered")
		s.want(t, "./ddocker audit | grep socket", `alice .*/ddocker/login`)
	})
	step("a password, once for each command", func(t *testing.T) {
		s.want(t, `printf ' PubkeyAuthentication no\n' >>.ssh/config; ./ddocker login ssh://gpu1`, "(?s)password: .*as alice")
		if screen := s.want(t, forwards, "(?s).*30\n"); strings.Count(screen, "password: ") != 1 {
			t.Error(screen)
		}
		s.want(t, `sed -i '$d' .ssh/config; ./ddocker user keys --format '{{.Machine}} {{.Host}}'`, `^h5 \(this one\) gpu1\n$`)
	})
	step("revoked", func(t *testing.T) {
		s.want(t, awaitFile+`ssh nb.ddocker 'echo ready; sleep 1d' </dev/null >ssh.log 2>&1 & await ready ssh.log
			./ddocker user keys revoke $(./ddocker user keys -q); ! wait $! && ! ./ddocker ps`, `expired or revoked.*ddocker login ssh://`)
		s.want(t, "./ddocker login ssh://gpu1; ./ddocker ps", `\bnb\b`)
	})
	step("the first host is down", func(t *testing.T) {
		s.Host(1).Cut(t)
		s.want(t, "ssh nb.ddocker echo inside; cat .ddocker/route.json", `inside\n{"ssh":"gpu[23]"`)
		s.want(t, "./ddocker run --rm busybox echo more", "more\n")
		s.wall(t, "-D")
		s.root(t, s.jump, "kill $(cat /run/sshd.pid)")
		s.want(t, "ssh nb.ddocker echo inside; cat .ddocker/route.json", `inside\n{"agent"`)
		s.want(t, "./ddocker ps", `\bnb\b`)
	})
}
