//go:build systemd

package systemd

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"
)

// The administrator sits at a terminal, has never been on h2, reaches h3 through h1, and mistypes.
func TestSetupMakesAClusterOfBareHosts(t *testing.T) {
	s := newSite(t)
	s.sh(`sed -i /^h2/d /root/.ssh/known_hosts; printf 'Host h3\nProxyJump boss@h1\n' >/root/.ssh/config`)
	began := time.Now()
	out := s.converse("ddocker setup /info.json", map[string]string{
		"[fingerprint])? ": "yes", "\nPassword for sudo": "wrong", "Not accepted. Password": password, "Go on? (default: yes): ": "",
	})
	took := time.Since(began)
	if t.Logf("after %s:\n%s", took, out); took > 2*time.Minute {
		t.Error("that is more than two minutes")
	}
	s.shows(out, `^HOST +SYSTEM +DOCKER +GPUS +WILL\nh1 +Debian.* found the cluster\nh2 .* join\nh3 .* join$`,
		`^HOST +DID\nh1 +founded the cluster\nh2 +joined\nh3 +joined\nTry: `)
	_, try, _ := strings.Cut(out, "Try: ")
	s.shows(s.sh(try), "^h3 .* alive")
	s.isOneCluster()
	s.shows(s.sh("ssh boss@h2 ddocker whoami"), "^Role: +admin$")
	s.hosts[2].creates("first")
	for _, h := range s.hosts {
		out += h.sh("journalctl -o export; cat /etc/default/ddocker /var/lib/ddocker/audit/* || true")
	}
	if strings.Contains(out, strings.TrimSpace(password)) || regexp.MustCompile(`ddt1-\w`).MatchString(out) {
		t.Error("the password or a token is on the screen or in a log")
	}
	s.setup("", 0, "h3 .* stay a member$", "Nothing to do")
	s.setup("--upgrade", 0, "Nothing to do")
	s.hosts[1].reboot()
	s.plug(2)
	s.isOneCluster()
}

const ctrlC = "\x03"

// converse runs a command at a terminal. Each of the questions must come exactly once.
func (s *site) converse(command string, answers map[string]string) (out string) {
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	defer cancel()
	cmd := s.command(ctx, strings.Fields(command)...)
	terminal, err := pty.Start(cmd)
	if err != nil {
		s.Fatal(err)
	}
	defer terminal.Close()
	screen := bufio.NewReader(terminal)
	for r, _, err := screen.ReadRune(); err == nil; r, _, err = screen.ReadRune() {
		out += string(r)
		for question, answer := range answers {
			if strings.HasSuffix(out, question) {
				if answer != ctrlC {
					answer += "\n"
				}
				fmt.Fprint(terminal, answer)
			}
		}
	}
	err = cmd.Wait()
	for question := range answers {
		if n := strings.Count(out, question); n != 1 || err != nil {
			s.Fatalf("%v; %q came %d times:\n%s", err, question, n, out)
		}
	}
	return strings.ReplaceAll(out, "\r", "")
}

// Setup announces each step by a line. In the second round the hosts' side dies in mid-step, too.
func TestSetupGoesOnWhereverItIsKilled(t *testing.T) {
	s := newSite(t)
	for _, hostsToo := range []bool{false, true} {
		for _, step := range []string{
			"Looking", "h1: copying", "h1: installing", "h1: trying", "h1: founding", "h1: ready",
			"h2: copying", "h2: installing", "h2: trying", "h2: joining", "h[23]: ready",
		} {
			t.Logf("killed at %q; on the hosts, too: %v", step, hostsToo)
			s.killAt("", step, hostsToo)
			s.setup("", 0)
			s.isOneCluster()
			for _, h := range s.hosts {
				h.wipe()
			}
		}
	}
}

// killAt runs setup, and kills it when it prints a line.
func (s *site) killAt(flags, line string, hostsToo bool) {
	s.Helper()
	cmd := s.command(s.Context(), "sh", "-c", "echo $$; exec "+setupCommand+flags+" 2>&1")
	out, err := cmd.StdoutPipe()
	if err != nil || cmd.Start() != nil {
		s.Fatal("setup does not start")
	}
	lines := bufio.NewScanner(out)
	lines.Scan()
	pid, said := lines.Text(), ""
	for !regexp.MustCompile(line).MatchString(lines.Text()) {
		if said += lines.Text() + "\n"; !lines.Scan() {
			s.Fatalf("setup has ended before %q:\n%s", line, said)
		}
	}
	s.run("kill", "-KILL", pid) // after its last step it may have ended
	if hostsToo {
		for _, h := range s.hosts {
			h.sh("systemctl kill -s KILL ssh 'session-*.scope' || true; systemctl reset-failed; systemctl restart ssh")
		}
	}
	io.Copy(io.Discard, out)
	cmd.Wait()
}

func TestSetupSaysWhatIsInTheWay(t *testing.T) {
	s := newSite(t)
	h1, h2, h3 := s.hosts[0], s.hosts[1], s.hosts[2]
	repair := func(h *machine, out string) { h.sh(regexp.MustCompile(`: (sudo .*)`).FindStringSubmatch(out)[1]) }

	s.shows(s.sh("setsid -w ddocker setup /info.json || true"), "no terminal: pass the password with --password-stdin")
	s.setup("</etc/hostname", 1, "sudo does not accept the password")
	s.setup("--dry-run", 0, "found the cluster")
	s.setup("--upgrade", 1, "h1 is in no cluster")
	h1.sh("test ! -e /usr/local/bin/ddocker")

	t.Log("h3 is a cluster of its own")
	h3.install()
	h3.sh("systemctl enable --now ddocker")
	s.setup("", 1, "h3 is in a cluster, and the file's first host, h1, is not")
	s.list("h1")
	s.setup("", 0, "founded")

	t.Log("the founder is away")
	h1.sh("systemctl stop ssh")
	s.list("h2", "h1")
	s.setup("", 1, "no cluster was created, because h1 may already be in one")
	s.list("h1", "h2", "h3")
	s.setup("", 1, "h1 .*Connection refused", "h2 .* wait$")
	h2.sh("test ! -e /usr/local/bin/ddocker")
	h1.sh("systemctl start ssh")

	t.Log("remedies work as they are printed")
	s.list("h1", "h2")
	h2.sh("systemctl stop docker.socket docker")
	repair(h2, s.setup("", 1, "Engine does not answer"))
	h1.sh("iptables -A INPUT -p tcp --dport 7722 -j DROP; systemctl stop ddocker.socket ddocker")
	repair(h1, s.setup("", 1, "h1 +started its agent", "open the port on h1"))
	h2.sh("iptables -A INPUT -p udp --dport 7722 -j DROP")
	repair(h2, s.setup("", 1, "from h1 over UDP; open the port on h2"))
	h2.sh("mount -t tmpfs -o size=1m tmpfs /var/cache")
	s.setup("", 1, "h2 +failed: copy ddocker")
	h2.sh("umount /var/cache; echo DDOCKER_LOG_LEVEL=loud >>/etc/default/ddocker")
	s.setup("", 1, "the agent does not start.*loud")
	h2.sh("sed -i /loud/d /etc/default/ddocker")
	s.list("h1", "h2", "h3")
	repair(h3, s.setup("", 1, "h2 +joined", "h3 .* in another cluster"))
	h1.sh("systemctl stop ssh")
	s.setup("", 1, "h3 +joined", "not done on h1")
	s.isOneCluster()
}

func TestSetupRemovesHosts(t *testing.T) {
	s := newSite(t)
	s.setup("", 0)
	h3 := s.hosts[2]
	h3.sh("ddocker run -d --name job -e constraint:node==h3 tools sleep 1d")
	s.setup("--remove h7", 1, "neither /info.json nor the cluster")
	s.setup("--remove h3", 1, "job")
	s.setup("--remove h3 --force", 0, "h3 is out of the cluster")
	h3.shows(h3.sh("docker ps; systemctl is-enabled ddocker || true"), "job", "disabled")
	s.setup("--remove h3", 0, "Nothing to do")
	s.setup("", 0, "h3 .* join again")
	s.isOneCluster()
	s.setup("", 0, "Nothing to do")

	t.Log("the cluster is uninstalled, and comes back")
	s.setup("--uninstall", 0, "h1 +uninstalled", "h3 +uninstalled")
	h3.shows(h3.sh("docker ps; echo files: $(find /usr/local/bin /usr/local/share /etc/systemd/system -name '*ddocker*' ! -type d | wc -l)"), "job", "files: 0")
	s.setup("", 0, "h3 +started")
	s.isOneCluster()

	t.Log("h3 is reinstalled")
	h3.wipe()
	s.setup("", 1, "--remove h3 first")
	s.setup("--remove h3", 0, "removed while it is down")
	s.setup("", 0, "h3 +joined")
	s.isOneCluster()

	t.Log("the founder goes, and is not in the file any more")
	s.list("h2", "h3")
	s.setup("--remove h1", 0, "leave the cluster")
	s.list("h1")
	s.setup("", 1, "h1 was in a cluster")
}
