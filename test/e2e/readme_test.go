package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"ddocker/test/lab"
	"ddocker/test/manual"
)

// stockMachine makes a host with GPUs, which has its own /etc, /usr and /run, look like a reader's machine. Its sudo
// resets the environment as the real one does, so root has no Go. Busybox stands in for Ubuntu's image.
const stockMachine = `
test -d /run/lab/upper/usr
mount -nt tmpfs -o mode=755 tmpfs /var/lib
ln -s "$(readlink /run/lab/host)/docker.sock" /run/docker.sock
mount -n --bind ../hosts /etc/hosts
useradd -M -d /nonexistent alice
cat >/run/lab/typed/sudo <<'END'
#!/bin/sh
exec env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/run/root FAKE_NVML="$FAKE_NVML" "$@"
END
mkdir -p /run/image/bin /run/home; chown nobody /run/home; cd /run/image
cp "$(command -v busybox)" bin/; ln -s busybox bin/sh
printf '#!/bin/sh\necho /dev/nvidia[0-9]\n' >bin/nvidia-smi
chmod +x bin/nvidia-smi /run/lab/typed/sudo
tar -c . | docker import -c 'ENV PATH=/bin' - ubuntu:24.04
`

// asDockerUser takes the place of sudo for a user who only has the group of Docker's socket.
const asDockerUser = `sudo HOME=/run/home setpriv --reuid nobody --regid nogroup --groups "$(stat -Lc %g /run/docker.sock)" `

// asAlice runs a command in a new login of the colleague, which has her account's present groups.
const asAlice = `sudo HOME=/nonexistent setpriv --reuid alice --regid alice --init-groups `

// TestREADME clones the last commit, and types the sh blocks of its quick start, which begin with those of the README. No
// command gets a second try. The test has a lab of its own, because it installs the program on the hosts.
func TestREADME(t *testing.T) {
	root, err := lab.Root()
	if err != nil {
		t.Fatal(err)
	}
	clone := filepath.Join(t.TempDir(), "ddocker")
	if out, err := exec.Command("git", "clone", "--depth=1", "file://"+root, clone).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	page, err := os.ReadFile(filepath.Join(clone, "docs/admin/tutorial.md"))
	commands := regexp.MustCompile(` +#.*`).ReplaceAllString(strings.Join(manual.Fenced(string(page), "sh"), ""), "")
	lines := strings.Split(strings.TrimSpace(commands), "\n")
	if len(lines) != 6 {
		t.Fatalf("the quick start has the commands %q (%v)", lines, err)
	}
	install, found, run, token, join, admit := lines[0], lines[1], lines[2], lines[3], lines[4], lines[5]
	runAsUser := strings.TrimPrefix(run, "sudo ")

	l := lab.StartForTest(t, 2)
	if err := os.WriteFile(filepath.Join(clone, "../hosts"), []byte(l.Host(1).Address(t)+" gpu1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	first, second := hostShell{t, l, 1, clone}, hostShell{t, l, 2, clone}
	for _, s := range []hostShell{first, second} {
		l.Host(s.host).GPUs(t, "gpu model=NVIDIA TITAN Xp")
		s.want(stockMachine, "")
		s.want(install, "")
	}
	first.want("sudo ddocker --version", `^ddocker version \d+\.\d+\.\d+\+[0-9a-f]{8}`)
	first.startAgent(found, "/run/ddocker")
	first.want(run, "^/dev/nvidia0$")

	withoutRoot := strings.NewReplacer("sudo ", asDockerUser).Replace
	second.startAgent(withoutRoot(found+" --listen :7800"), "/run/home/.local/state/ddocker/h2")
	second.want(withoutRoot(run), "^/dev/nvidia0$")
	second.want(withoutRoot(token), "^ddt1-")
	second.want("cat /run/lab/host/agent.log", "without root, this host has no moves")

	second.startAgent(strings.Replace(join, "TOKEN", first.want(token, `^ddt1-\S+`), 1), "/run/ddocker")
	second.want("sudo ddocker nodes", `^h1 .*/1 TITAN Xp *\nh2 .* 1/1 TITAN Xp`)

	first.want("! "+asAlice+runAsUser, "sudo usermod -aG ddocker")
	first.want(admit, "")
	first.want(asAlice+runAsUser, "^/dev/nvidia0$")
}

// hostShell is a shell inside a host, in the directory of a clone.
type hostShell struct {
	t    *testing.T
	lab  *lab.Lab
	host int
	dir  string
}

func (s hostShell) run(script string) (string, error) {
	cmd := exec.CommandContext(s.t.Context(), s.lab.Script(), "inside", strconv.Itoa(s.host),
		"env", "-C", s.dir, "-u", "DOCKER_HOST", "-u", "DDOCKER_HOST", "-u", "GOFLAGS", "-u", "MAKEFLAGS", "bash", "-ec", script)
	cmd.Env = append(os.Environ(), s.lab.Env()...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("h%d: %s: %w\n%s\n%s", s.host, script, err, out, s.lab.Host(s.host).AgentLog())
	}
	return string(out), err
}

// want runs a script that must succeed, and returns the part of its output that matches the pattern.
func (s hostShell) want(script, pattern string) string {
	s.t.Helper()
	out, err := s.run(script)
	if err != nil {
		s.t.Fatal(err)
	}
	match := regexp.MustCompile("(?m)" + pattern).FindStringSubmatch(out)
	if match == nil {
		s.t.Fatalf("h%d: %s: want %s in:\n%s", s.host, script, pattern, out)
	}
	return match[0]
}

// startAgent runs a command in the background. It returns when the socket exists, which is before the agent is ready.
func (s hostShell) startAgent(command, socketDir string) {
	s.t.Helper()
	s.want("("+command+"\n) >>/run/lab/host/agent.log 2>&1 &", "")
	lab.Eventually(s.t, 30*time.Second, func() error {
		_, err := s.run("test -S " + socketDir + "/ddocker.sock")
		return err
	})
}
