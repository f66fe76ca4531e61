//go:build doctor

package doctor

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
	"ddocker/test/lab"
)

const patience = 45 * time.Second

// ownFiles gives a host its own users, packages, devices and PCI bus, so that neither a test nor a
// remedy changes those of this machine. Its ssh is a file server that needs no network.
const ownFiles = `
for dir in /etc /var/lib/dpkg /var/lib/apt /var/cache /var/log; do
  mkdir -p /run/new$dir /run/work$dir
  mount -t overlay -o lowerdir=$dir,upperdir=/run/new$dir,workdir=/run/work$dir overlay $dir
done
mount -t tmpfs tmpfs /mnt
mount -t tmpfs tmpfs /sys/bus
mkdir /run/dev; mount -t tmpfs tmpfs /run/dev; cp -ax /dev/. /run/dev; mount --move /run/dev /dev
printf '#!/bin/sh\necho $$ >/run/server.pid\nexec /usr/lib/openssh/sftp-server\n' >/run/ssh
chmod +x /run/ssh; mount --bind /run/ssh /usr/bin/ssh
: >/etc/fstab; rm -f /etc/default/ddocker /etc/ufw/ufw.conf
for group in docker ddocker; do groupadd -f $group; gpasswd -M '' $group; done`

// ward is the lab during one test.
type ward struct {
	*testing.T
	lab *lab.Lab
}

func TestDoctor(t *testing.T) {
	t.Setenv("DDOCKER_LAB_DISKS", "h3=200m")
	w := ward{t, lab.StartForTest(t, 4, "h4=installed")}
	w.lab.Host(2).GPUs(t, "gpu", "gpu")
	w.lab.Host(3).SmallDisk(t, "64m")
	for i := 1; i <= 4; i++ {
		w.sh(i, ownFiles)
	}
	w.sh(2, installDriver+"550.54.15")
	w.lab.Cluster(t)
	for _, c := range []struct {
		name string
		play func(ward)
	}{
		{"driver", driver}, {"updates", updates}, {"cards", gpus}, {"toolkit", toolkit}, {"access", access},
		{"disks", disks}, {"memory", memory}, {"ports", ports}, {"mounts", mounts}, {"group", group},
		{"zones", zones}, {"versions", versions}, {"silence", silence}, {"networks", networks}, {"mtu", mtu},
	} {
		if !t.Run(c.name, func(t *testing.T) {
			w := ward{t, w.lab}
			w.healthy()
			c.play(w)
			w.healthy()
		}) {
			return // the lab is not healthy any more
		}
	}
}

// try runs a script inside all namespaces of a host. $H is the host's directory.
func (w ward) try(host int, script string) lab.Result {
	w.Helper()
	dir := fmt.Sprintf("%s/h%d", w.lab.Dir, host)
	pid, err := os.ReadFile(dir + "/init")
	if err != nil {
		w.Fatal(err)
	}
	return w.lab.Host(host).Run("nsenter", "-t", strings.TrimSpace(string(pid)), "--mount", "--pid",
		"env", "H="+dir, "DDOCKER_DATA_DIR="+dir+"/state", "bash", "-ec", script)
}

func (w ward) sh(host int, script string) string {
	w.Helper()
	r := w.try(host, script)
	if r.Code != 0 {
		w.Fatalf("h%d: %s: %+v", host, script, r)
	}
	return strings.TrimSpace(r.Stdout)
}

func (w ward) until(host int, script string) {
	w.Helper()
	lab.Eventually(w, patience, func() error {
		if r := w.try(host, script); r.Code != 0 {
			return fmt.Errorf("h%d: %s: %+v", host, script, r)
		}
		return nil
	})
}

func (w ward) healthy() {
	w.Helper()
	w.until(1, `out=$(ddocker doctor 2>&1) && [ -z "$out" ] || { echo "$out"; exit 1; }`)
}

// complains waits until there are exactly these complaints, as patterns of "HOST CHECK PROBLEM".
func (w ward) complains(patterns ...string) (all []protocol.Complaint) {
	w.Helper()
	want := regexp.MustCompile("^" + strings.Join(patterns, ".*\n") + ".*\n$")
	lab.Eventually(w, patience, func() error {
		r, got := w.try(1, "ddocker doctor --format json"), ""
		all = nil
		for line := range strings.Lines(r.Stdout) {
			var c protocol.Complaint
			if err := json.Unmarshal([]byte(line), &c); err != nil {
				return err
			}
			all, got = append(all, c), got+fmt.Sprintln(c.Host, c.Check, c.Problem)
		}
		if r.Code != 1 || !want.MatchString(got) {
			return fmt.Errorf("exit code %d:\n%s%swant:\n%s", r.Code, got, r.Stderr, want)
		}
		return nil
	})
	table := w.try(1, "ddocker doctor")
	w.Logf("after %v:\n%s", table.Took.Round(time.Millisecond), table.Stdout)
	for _, c := range all {
		if c.Command != "" && !strings.Contains(table.Stdout, "$ "+c.Command+"\n") {
			w.Fatalf("the table lacks %q", c.Command)
		}
	}
	return all
}

// cure waits for these complaints, types their commands, and waits until all is well.
func (w ward) cure(patterns ...string) {
	w.Helper()
	for _, c := range w.complains(patterns...) {
		if regexp.MustCompile(`reboot|modprobe|systemctl|apt-get|timedatectl`).MatchString(c.Command) {
			w.Fatalf("%q could reach beyond a host of the lab", c.Command)
		}
		w.sh(int(c.Host[1]-'0'), c.Command)
	}
	w.healthy()
}

// played is like cure for a command that a host of the lab cannot run: effect does what it would do.
func (w ward) played(pattern, command string, effect func()) {
	w.Helper()
	if got := w.complains(pattern)[0].Command; got != command {
		w.Fatalf("the command is %q, want %q", got, command)
	}
	effect()
	w.healthy()
}
