//go:build faults

package faults

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"ddocker/test/lab"
)

// machine runs scripts on a host of a lab, among that host's mounts. $data is the first directory of its engine.
type machine struct {
	t      *testing.T
	lab    *lab.Lab
	number int
}

func (m machine) try(script, pattern string) error {
	cmd := exec.CommandContext(m.t.Context(), m.lab.Script(), "inside", fmt.Sprint(m.number), "bash", "-eo", "pipefail", "-c", script)
	cmd.Env = append(append(os.Environ(), m.lab.Env()...), fmt.Sprintf("data=%s/h%d/data", m.lab.Dir, m.number))
	out, err := cmd.CombinedOutput()
	if err != nil || !regexp.MustCompile(pattern).Match(out) {
		return fmt.Errorf("h%d: %s: want %q, got (error: %v):\n%s", m.number, script, pattern, err, out)
	}
	return nil
}

// want runs a script that must succeed, and print something that matches the pattern.
func (m machine) want(script, pattern string) {
	m.t.Helper()
	if err := m.try(script, pattern); err != nil {
		m.t.Fatal(err)
	}
}

// await repeats a script until it meets the demands of want.
func (m machine) await(script, pattern string) {
	m.t.Helper()
	lab.Eventually(m.t, onePatience, func() error { return m.try(script, pattern) })
}

// TestRealDisks gives h2 the disks that servers have. The disk of h1 is large.
func TestRealDisks(t *testing.T) {
	for _, c := range []struct {
		name, disk string
		play       func(h2 machine)
	}{
		{"full XFS", "310m,xfs", readResultsOnAFullDisk},
		{"full btrfs", "200m,btrfs", readResultsOnAFullDisk},
		{"short btrfs", "400m,btrfs", keepPointsOnAShortDisk},
		{"small root", "50m,volumes", useTheDiskOfVolumes},
		{"moved data-root", "310m,xfs", func(h2 machine) { changeDisks(h2, func() { h2.lab.Host(2).MoveDataRoot(h2.t) }) }},
		{"the manual's larger disk", "", func(h2 machine) { changeDisks(h2, func() { followDiskRecipe(h2) }) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.disk != "" {
				t.Setenv("DDOCKER_LAB_DISKS", "h2="+c.disk)
			}
			l := lab.StartForTest(t, 2)
			l.Cluster(t)
			defer func() {
				if t.Failed() {
					t.Logf("the agent of h2 wrote last:\n%s", tail(l.Host(2).AgentLog(), 25))
				}
			}()

			h2 := machine{t, l, 2}
			h2.await("ddocker run --rm --node h2 busybox true; ls $data/ddocker-ballast/7", "")
			c.play(h2)
		})
	}
}

func readResultsOnAFullDisk(h2 machine) {
	h2.want(`ddocker run --name result --node h2 busybox sh -c 'echo accuracy >>/result'`, "")
	h2.want(`ddocker submit --follow --no-code --name sweep --node h2 --each n=1..11 --parallel 1 busybox sh -c 'echo loss{n} >/result'`, "")
	h2.await(`docker ps -a --format '{{.Names}}' | grep -c '^sweep-'`, `(?m)^10$`)
	// Small files take the rest, so that XFS refuses the next one while it still reports free space.
	h2.want(`fallocate -l $(($(stat -fc %a*%S $data) - 2**21)) $data/big || true
		while dd if=/dev/zero of=$data/small$((i++)) bs=32k count=1 conv=fsync status=none; do :; done
		for i in {1..500}; do mkdir $data/directory$i || break; done`, "No space left")

	// The archive answers the first by itself, and needs the engine for the second.
	h2.want("ddocker cp sweep-1:/result - | tar -xO", "loss1")
	h2.want("ddocker export sweep-1 | tar -xO result", "loss1")
	h2.want("ddocker cp result:/result - | tar -xO", "accuracy")
	h2.want("ddocker start -a result; ddocker rm result", "")
}

// backUpEpochs gives h2 three restore points of the volume home. Each has a file of 10 MiB that the others lack.
func backUpEpochs(h2 machine) {
	h2.want(`for i in 1 2 3; do
		ddocker run --rm --node h1 -v home:/v busybox sh -c "rm -f /v/*; dd if=/dev/urandom of=/v/epoch$i bs=1M count=10"
		[ $i != 1 ] || ddocker volume backup home 24h --keep 7
		ddocker volume backup home now
	done`, "")
}

const (
	readEpochs = "for i in 1 2 3; do ddocker volume cp --from-backup home:/epoch$i - | tar -xO; done | wc -c"
	allEpochs  = `(?m)^31457280$`
)

func keepPointsOnAShortDisk(h2 machine) {
	backUpEpochs(h2)
	h2.want(`sync -f $data; read used free < <(df -k --output=used,avail $data | tail -1)
		fallocate -l $((free - (used + free) / 20 + 5000))K $data/filler`, "")
	h2.await("ddocker doctor || true", "takes no new work")

	h2.want("ddocker run --rm -v home:/v busybox dd if=/dev/urandom of=/v/epoch4 bs=1M count=10", "")
	h2.want("! ddocker volume backup home now", "space|full")
	h2.want(readEpochs, allEpochs)
}

func useTheDiskOfVolumes(h2 machine) {
	h2.want("for v in moved saved; do ddocker run --rm --node h1 -v $v:/v busybox dd if=/dev/urandom of=/v/f bs=1M count=60; done", "")
	h2.want("ddocker volume move moved h2; wc -c <$data/volumes/moved/_data/f", "62914560")
	h2.want("ddocker volume backup saved 24h; ddocker volume backup saved now; ddocker volume cp --from-backup saved:/f - | tar -xO | wc -c", "62914560")
	h2.want("ddocker doctor --notes || true", "datasets are stored in")
}

// changeDisks checks that restore points and containers with datasets survive a change.
func changeDisks(h2 machine, change func()) {
	backUpEpochs(h2)
	h2.want(`mkdir $data-source; echo scan >$data-source/f; ddocker dataset create scans $data-source
		ddocker run -d --name service --node h2 --data scans:/data --restart unless-stopped --stop-timeout 1 busybox sleep 999
		ddocker run -d --name halted --node h2 --data scans:/data --restart unless-stopped --stop-timeout 1 busybox sleep 999
		ddocker stop halted
		ddocker run --name ended --node h2 --data scans:/data busybox sh -c 'cat /data/f >>/result; cat /result'`, "")

	change()

	h2.await("ddocker exec service cat /data/f", "^scan\n$")
	h2.want("ddocker cp ended:/result - | tar -xO; ddocker cp ended:/data/f - | tar -xO", "^scan\nscan\n$")
	h2.want("ddocker start -a ended", "scan\nscan\n")
	h2.want("ddocker inspect -f '{{.State.Running}}' halted", "false")
	h2.await(readEpochs, allEpochs)
}

// followDiskRecipe types the commands of the manual, but for those of systemd, and deletes the old copy.
func followDiskRecipe(h2 machine) {
	page, err := os.ReadFile("../../docs/admin/disks.md")
	recipe := regexp.MustCompile(`(?s)systemctl stop [^\n]*(.*?)systemctl start`).FindSubmatch(page)
	if recipe == nil {
		h2.t.Fatalf("the page has no recipe: %v", err)
	}
	script := strings.NewReplacer("/var/lib/docker", "$data", "/mnt/new", "$data-new").Replace(string(recipe[1]))

	if err := h2.lab.Do("poweroff", "2"); err != nil {
		h2.t.Fatal(err)
	}
	h2.want(script+"rm -r $data.old", "")
	if err := h2.lab.Do("poweron", "2"); err != nil {
		h2.t.Fatal(err)
	}
}
