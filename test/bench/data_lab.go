package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/docker/docker/api/types/container"
	"golang.org/x/sync/errgroup"

	"ddocker/protocol"
	"ddocker/test/lab"
)

const (
	dataName = "bench"
	// dataSettings leave most of this machine's disk to a large dataset.
	dataSettings = `{"type": {"1": [1, 1, ""]}, "buffer": {"cpu": 0, "mem": 0, "disk": 1}}`
)

// dataLab is a cluster whose first host receives a dataset. The other hosts are drained until their copy is measured, so that
// the automatic second copy neither slows a create nor gets a head start.
type dataLab struct {
	*mover
	laptop       *lab.Host // has no agent; see logIn
	source, home string    // directories
	dataset      string    // what root calls it
}

// dataCosts has times, and the peak memory of the client and of the agent that has used most.
type dataCosts struct{ tar, upload, copy, client, agents sample }

func newDataCosts() *dataCosts {
	return &dataCosts{client: sample{unit: "MB"}, agents: sample{unit: "MB"}}
}

func (d *dataLab) mount() string { return d.dataset + ":/data" }

func (d *dataLab) reader(host string) *container.Config {
	config := sleeper(host)
	config.Labels[protocol.LabelData] = d.mount()
	return config
}

func (b *bench) newDataLab(ctx context.Context, l *lab.Lab, hosts int, rate string) (*dataLab, error) {
	c, err := b.newCluster(l)
	if err := errors.Join(err, os.WriteFile(filepath.Join(l.Dir, "info.json"), []byte(dataSettings), 0o644)); err != nil {
		return nil, err
	}
	if err := c.startAgents(ctx, hosts); err != nil {
		return nil, err
	}
	if _, _, err := c.whole(ctx); err != nil {
		return nil, err
	}
	home, err := os.MkdirTemp(b.dir, "laptop")
	d := &dataLab{mover: b.newMover(c), home: home, source: filepath.Join(home, "data"), dataset: dataName}
	d.from, d.to = c.agents[0].name, c.agents[1].name
	for _, a := range c.agents {
		err = errors.Join(err, c.limitLink(ctx, a.name, rate))
	}
	return d, errors.Join(err, d.drainReceivers(ctx))
}

// logIn makes the next host of the lab the laptop of a user, who will own the dataset.
func (d *dataLab) logIn(ctx context.Context) error {
	d.laptop, d.dataset = d.lab.Host(len(d.agents)+1), "alice/"+dataName
	return errors.Join(d.limitLink(ctx, d.laptop.Name(), "1gbit"), d.ddocker(ctx, "user", "add", "alice", "-o", d.home+"/login.tar"),
		d.on(ctx, d.laptop.Name(), `env -u DDOCKER_HOST HOME="$1" ddocker login "$1/login.tar"`, d.home))
}

func (d *dataLab) changeNode(ctx context.Context, host, verb string) error {
	answer, err := d.agents[0].ask(ctx, http.MethodPost, "/ddocker/nodes/"+host+"/"+verb, nil)
	if err != nil {
		return err
	}
	return answer.Close()
}

func (d *dataLab) drainReceivers(ctx context.Context) (err error) {
	for _, a := range d.agents[1:] {
		err = errors.Join(err, d.changeNode(ctx, a.name, "drain"))
	}
	return err
}

func (d *dataLab) storeOf(host string) string {
	return filepath.Join(d.lab.Dir, host, "data", "ddocker-datasets")
}

// listCopies returns the whole and partial copies on a host, or on all for "*".
func (d *dataLab) listCopies(host string) []string {
	whole, _ := filepath.Glob(d.storeOf(host) + "/versions/*") // the patterns are valid
	partial, _ := filepath.Glob(d.storeOf(host) + "/partial/*")
	return append(whole, partial...)
}

// reset removes the dataset, and waits until its files are gone.
func (d *dataLab) reset(ctx context.Context) error {
	if err := errors.Join(d.ddocker(ctx, "dataset", "rm", "--force", d.dataset), d.drainReceivers(ctx)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, movePatience)
	defer cancel()
	return lab.Poll(ctx, func() error {
		if left := d.listCopies("*"); len(left) > 0 {
			return fmt.Errorf("copies of a removed dataset are left: %v", left)
		}
		return nil
	})
}

// tarDurably sends the source from the laptop to the first host by plain TCP.
func (d *dataLab) tarDurably(ctx context.Context, costs *dataCosts) error {
	unpacked, err := os.MkdirTemp(d.lab.Dir, "unpacked-")
	if err != nil {
		return err
	}
	d.flush()
	err = d.pipe(ctx, &costs.tar, d.laptop.Name(), d.from, "tar -b 256 -cC "+d.source+" .", "tar -b 256 -BxC "+unpacked+" && sync -f "+unpacked)
	return errors.Join(err, os.RemoveAll(unpacked))
}

// upload runs "dataset create" on the laptop.
func (d *dataLab) upload(ctx context.Context, costs *dataCosts) error {
	address, err := d.address(d.from)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, movePatience)
	defer cancel()
	cmd := d.laptop.Command(ctx, "env", "HOME="+d.home, "DDOCKER_HOST="+address, "ddocker", "dataset", "create", dataName, d.source)
	return d.notePeak(&costs.agents, func() error {
		return timed(&costs.upload, func() error { return runWithPeak(cmd, &costs.client) })
	})
}

// runWithPeak runs a command, and adds its peak memory. The kernel's figure for an ended child would include this process.
func runWithPeak(cmd *exec.Cmd, peak *sample) error {
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for most := int64(0); ; {
		select {
		case <-time.After(50 * time.Millisecond):
			used, _ := memory(fmt.Sprint(cmd.Process.Pid), "VmHWM") // 0 once the process has ended
			most = max(most, used)
		case err := <-ended:
			if err != nil {
				return fmt.Errorf("%s: %w: %s", cmd, err, &output)
			}
			peak.values = append(peak.values, float64(most)/1e6)
			return nil
		}
	}
}

// copyTo opens the next n hosts at once, and creates a container with the newest version on each.
func (d *dataLab) copyTo(ctx context.Context, n int, costs *dataCosts) error {
	ctx, cancel := context.WithTimeout(ctx, movePatience)
	defer cancel()
	bring := func(host string) error {
		if err := d.changeNode(ctx, host, "activate"); err != nil {
			return err
		}
		made, err := d.agents[0].ContainerCreate(ctx, d.reader(host), nil, nil, nil, "")
		if err != nil {
			return err
		}
		has, err := d.engine[host].ContainerInspect(ctx, made.ID)
		if err != nil || len(has.Mounts) != 1 {
			return errors.Join(err, fmt.Errorf("the container on %s does not mount the dataset", host))
		}
		_, err = os.Stat(has.Mounts[0].Source + "/0/0") // the create must have waited for the copy
		return err
	}
	err := d.notePeak(&costs.agents, func() error {
		return timed(&costs.copy, func() error {
			var copies errgroup.Group
			for _, a := range d.agents[1 : 1+n] {
				copies.Go(func() error { return bring(a.name) })
			}
			return copies.Wait()
		})
	})
	return errors.Join(err, empty(ctx, d.agents[:1]))
}

// changeFiles gives every hundredth file in the subdirectories of dir, from the first on, other content of the same size.
func changeFiles(dir string, first int) error {
	files, err := filepath.Glob(dir + "/*/*")
	for i := first; err == nil && i < len(files); i += 100 {
		var content []byte
		if content, err = os.ReadFile(files[i]); err == nil {
			rand.Read(content)
			err = os.WriteFile(files[i], content, 0o644)
		}
	}
	return err
}

// hostCounts has the bytes that datasets take on a host's disk, and all bytes on the link over which they have come.
type hostCounts struct{ stored, traffic int64 }

// count reads the counts of the first two hosts. The first host's link also carries the second copy, so the laptop's stands for it.
func (d *dataLab) count(ctx context.Context, counts *[2]hostCounts) error {
	for i, link := range []string{d.laptop.Name(), d.to} {
		received, sent, err := d.traffic(link)
		if err != nil {
			return err
		}
		counts[i].traffic = received + sent
		if err := measureDisk(ctx, d.storeOf(d.agents[i].name), &counts[i].stored); err != nil {
			return err
		}
	}
	return nil
}
