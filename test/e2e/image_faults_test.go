package e2e

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ddocker/test/lab"
)

const megabyte = 1 << 20

// TestABrokenTransferLeavesNothing transfers a large image to h3 and breaks something that the
// transfer needs.
func TestABrokenTransferLeavesNothing(t *testing.T) {
	l := bare(t)
	l.Cluster(t)
	keepCopies(t, l, 1)
	one, two, three := l.Host(1), l.Host(2), l.Host(3)
	makeImage(t, one, "big", 100)
	before := left(t, l, three)
	whole := func(t *testing.T) { lab.Eventually(t, time.Minute, func() error { return eachAlive(l) }) }

	t.Run("the only host that has it is unplugged: the create says so", func(t *testing.T) {
		creating := begin(t, three, "200mbit", 15*megabyte, createOn(three, three, "big")...)
		one.Cut(t)
		three.Mend(t)
		if r := <-creating; r.Code == 0 || !strings.Contains(r.Stderr, "no host could provide image") || !strings.Contains(r.Stderr, "h1") {
			t.Errorf("exit code %d: %s", r.Code, r.Stderr)
		}
		nothing(t, l, three, before)
		one.Mend(t)
		whole(t)
	})

	t.Run("the receiver dies: its next agent clears up", func(t *testing.T) {
		creating := begin(t, three, "200mbit", 15*megabyte, createOn(two, three, "big")...)
		three.KillAgent(t)
		three.Mend(t)
		if r := <-creating; r.Code == 0 {
			t.Errorf("a create succeeded on a host without an agent: %s", r.Stdout)
		}
		three.StartAgent(t)
		whole(t)
		nothing(t, l, three, before)
	})

	t.Run("one of two hosts that have it dies: the other one goes on where it was", func(t *testing.T) {
		two.DDocker(t, "image", "replicate", "--hosts", "h2", "big")
		first, sent1, sent2 := received(t, three), sent(t, one), sent(t, two)
		creating := begin(t, three, "200mbit", 40*megabyte, createOn(three, three, "big")...)
		sender := one
		if sent(t, two)-sent2 > sent(t, one)-sent1 {
			sender = two
		}
		sender.KillAgent(t)
		three.Mend(t)
		if r := <-creating; r.Code != 0 {
			t.Errorf("exit code %d: %s", r.Code, r.Stderr)
		}
		if came := received(t, three) - first; came > 120*megabyte {
			t.Errorf("%d MiB were received for an image of 100 MiB", came/megabyte)
		}
		sender.StartAgent(t)
		whole(t)
		id := func(h *lab.Host) string {
			return h.Docker(t, "inspect", "--type", "image", "--format", "{{.RootFS.Layers}}", "big")
		}
		if here, there := id(three), id(one); here != there {
			t.Errorf("h3 has %s, h1 %s", here, there)
		}
	})
}

// TestAnImageMayBeRemovedWhileItMoves removes an image's name during the transfer and gives the
// name to another image.
func TestAnImageMayBeRemovedWhileItMoves(t *testing.T) {
	l := bare(t)
	l.Cluster(t)
	keepCopies(t, l, 1)
	one, two, three := l.Host(1), l.Host(2), l.Host(3)
	makeImage(t, one, "moving", 60)
	before := left(t, l, three)
	pulling := begin(t, three, "200mbit", 10*megabyte, "ddocker", "pull", "moving")
	two.DDocker(t, "rmi", "moving")
	two.DDocker(t, "tag", "busybox", "moving")
	three.Mend(t)
	if r := <-pulling; r.Code == 0 {
		t.Errorf("pull got an image by a name that the image has lost: %s", r.Stdout)
	}
	lab.Eventually(t, time.Minute, func() error {
		for _, h := range l.Hosts() {
			busybox := h.Docker(t, "images", "-q", "--no-trunc", "busybox")
			if all := strings.ReplaceAll(h.Docker(t, "images", "-aq", "--no-trunc"), busybox, ""); all != "" {
				return fmt.Errorf("%s has %s", h.Name(), all)
			}
		}
		return nil
	})
	nothing(t, l, three, before)
	busybox := three.DDocker(t, "images", "-q", "--no-trunc", "busybox")
	if id := three.DDocker(t, "images", "-q", "--no-trunc", "moving"); id != busybox {
		t.Errorf("moving is %s, not %s", id, busybox)
	}
}

// TestAFullDiskTakesNoImage transfers images to a host whose engine has a small disk.
func TestAFullDiskTakesNoImage(t *testing.T) {
	t.Setenv("DDOCKER_LAB_DISKS", "h2=160m")
	l := lab.StartForTest(t, 2)
	l.Cluster(t)
	keepCopies(t, l, 1)
	one, two := l.Host(1), l.Host(2)
	makeImage(t, one, "large", 100)
	makeImage(t, one, "small", 50)

	t.Run("an image that does not fit is refused before it comes", func(t *testing.T) {
		r := one.Run(createOn(one, two, "large")...)
		if r.Code == 0 || !strings.Contains(r.Stderr, "h2") || !strings.Contains(r.Stderr, "copying the image needs 209.7MB") {
			t.Errorf("exit code %d: %s", r.Code, r.Stderr)
		}
		clean(t, l, two)
	})
	t.Run("another host takes the container", func(t *testing.T) {
		for _, name := range []string{"c1", "c2", "c3", "c4"} { // they would spread over the hosts if they could
			createAnywhere(t, one, name, "large")
			if on := holderOf(t, l, name).Name(); on != "h1" {
				t.Errorf("%s holds %s", on, name)
			}
		}
	})
	t.Run("a disk that fills up meanwhile", func(t *testing.T) {
		// The rest of the image takes half a minute, so the disk is full first, also on a busy machine.
		creating := begin(t, two, "10mbit", 10*megabyte, createOn(two, two, "small")...)
		two.Run("docker", "run", "--name", "filler", "busybox", "dd", "if=/dev/zero", "of=/full", "bs=64k")
		two.Mend(t)
		r := <-creating
		if r.Code == 0 || !strings.Contains(r.Stderr, "does not fit on host h2") || !strings.Contains(r.Stderr, "system df -v") {
			t.Errorf("exit code %d: %s", r.Code, r.Stderr)
		}
		two.Docker(t, "rm", "-f", "filler")
		clean(t, l, two)
		lab.Eventually(t, 15*time.Second, func() error {
			if nodes := two.DDocker(t, "nodes"); strings.Contains(nodes, "disk full") {
				return fmt.Errorf("h2 has not opened again:\n%s", nodes)
			}
			return nil
		})
		if r := two.Run(createOn(two, two, "small")...); r.Code != 0 {
			t.Errorf("after freeing capacity: exit code %d: %s", r.Code, r.Stderr)
		}
	})
}

// createOn returns a command that creates a container on one host with the stock client, through
// another host's agent.
func createOn(through, on *lab.Host, image string) []string {
	return []string{"docker", "-H", through.Agent(), "create", "--label", "ddocker.node=" + on.Name(), image, "true"}
}

// createAnywhere creates a container like a client that does not pull images by itself.
func createAnywhere(t *testing.T, through *lab.Host, name, image string) {
	t.Helper()
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", strings.TrimPrefix(through.Agent(), "unix://"))
		},
	}}
	body := fmt.Sprintf(`{"Image": %q, "Cmd": ["true"]}`, image)
	resp, err := client.Post("http://ddocker/v1.41/containers/create?name="+name, "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if text, err := io.ReadAll(resp.Body); resp.StatusCode != http.StatusCreated {
		t.Fatalf("create %s: %s: %s (%v)", name, resp.Status, text, err)
	}
}

// begin limits the traffic into a host to a rate, runs a command there, and returns when the host has
// received so many bytes. The caller must call Mend.
func begin(t *testing.T, to *lab.Host, rate string, bytes int64, args ...string) <-chan lab.Result {
	t.Helper()
	to.LimitRate(t, rate)
	before, ended := received(t, to), make(chan lab.Result, 1)
	go func() { ended <- to.Run(args...) }()
	lab.Eventually(t, time.Minute, func() error {
		if came := received(t, to) - before; came < bytes {
			return fmt.Errorf("%d of %d bytes have been received", came, bytes)
		}
		return nil
	})
	if len(ended) > 0 {
		t.Fatalf("the command has already ended: %+v", <-ended)
	}
	return ended
}

// received and sent return the number of bytes that have passed through the host's network card.
func received(t *testing.T, h *lab.Host) int64 { t.Helper(); return carried(t, h, 0) }
func sent(t *testing.T, h *lab.Host) int64     { t.Helper(); return carried(t, h, 8) }

func carried(t *testing.T, h *lab.Host, column int) (bytes int64) {
	t.Helper()
	_, counts, found := strings.Cut(h.Run("cat", "/proc/net/dev").Stdout, "eth0:")
	if fields := strings.Fields(counts); !found || len(fields) < 9 {
		t.Fatalf("%s has no eth0", h.Name())
	} else if _, err := fmt.Sscan(fields[column], &bytes); err != nil {
		t.Fatal(err)
	}
	return bytes
}

// keepCopies sets the number of hosts that keep each image. It then waits until all hosts vote,
// so that the cluster can lose one.
func keepCopies(t *testing.T, l *lab.Lab, n int) {
	t.Helper()
	change := fmt.Sprintf(`ddocker config show | sed 's/\("image_replicas": \)[0-9]*/\1%d/' | ddocker config apply -`, n)
	if r := l.Host(1).Run("sh", "-c", change); r.Code != 0 {
		t.Fatal(r.Stderr)
	}
	if len(l.Hosts()) < 3 {
		return
	}
	lab.Eventually(t, time.Minute, func() error {
		if roles := l.Host(1).DDocker(t, "nodes", "--format", "{{.Role}}"); strings.Count(roles, "voter")-strings.Count(roles, "nonvoter") != 2 {
			return fmt.Errorf("the hosts are %q", roles)
		}
		return nil
	})
}

// makeImage imports an image of random bytes on a host.
func makeImage(t *testing.T, h *lab.Host, name string, megabytes int64) {
	t.Helper()
	var head bytes.Buffer
	if err := tar.NewWriter(&head).WriteHeader(&tar.Header{Name: "random", Mode: 0o644, Size: megabytes * megabyte}); err != nil {
		t.Fatal(err)
	}
	random := io.LimitReader(rand.NewChaCha8([32]byte{byte(megabytes)}), megabytes*megabyte)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := h.Command(ctx, "docker", "-H", h.Agent(), "import", "-", name)
	cmd.Stdin = io.MultiReader(&head, random, bytes.NewReader(make([]byte, 1024)))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("docker import: %v\n%s", err, out)
	}
}

// left returns everything that an engine stores of images, and the agent's records of the images
// that it has transferred.
func left(t *testing.T, l *lab.Lab, h *lab.Host) string {
	t.Helper()
	var all strings.Builder
	for _, part := range []string{
		"data/image/overlay2/imagedb/content/sha256", "data/image/overlay2/layerdb/sha256",
		"data/image/overlay2/layerdb/tmp", "data/overlay2", "data/tmp",
	} {
		files, err := os.ReadDir(filepath.Join(l.Dir, h.Name(), part))
		if err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
		for _, f := range files {
			fmt.Fprintln(&all, part, f.Name())
		}
	}
	for _, note := range notes(t, l, h) {
		fmt.Fprintln(&all, note)
	}
	return all.String()
}

// notes returns the agent's records of transferred images. It omits those of cancelled transfers,
// which may exist for some minutes.
func notes(t *testing.T, l *lab.Lab, h *lab.Host) (files []string) {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(l.Dir, h.Name(), "state/images/*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range all {
		if text, err := os.ReadFile(path); err == nil && !strings.Contains(string(text), `"missed"`) {
			files = append(files, path)
		}
	}
	return files
}

// nothing waits until a host has exactly what it had before.
func nothing(t *testing.T, l *lab.Lab, h *lab.Host, before string) {
	t.Helper()
	lab.Eventually(t, 20*time.Second, func() error {
		if now := left(t, l, h); now != before {
			return fmt.Errorf("%s had\n%s\nand has\n%s", h.Name(), before, now)
		}
		return nil
	})
}

// clean waits until a host has no image except busybox, and no record of a transfer.
func clean(t *testing.T, l *lab.Lab, h *lab.Host) {
	t.Helper()
	lab.Eventually(t, 20*time.Second, func() error {
		images := h.Docker(t, "images", "-a", "--format", "{{.Repository}}:{{.Tag}}")
		if coming := notes(t, l, h); images != "busybox:latest\n" || len(coming) > 0 {
			return fmt.Errorf("%s has the images %s and the records %v", h.Name(), images, coming)
		}
		return nil
	})
}
