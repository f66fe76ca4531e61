//go:build systemd

package systemd

import (
	"flag"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"ddocker/test/manual"
)

var release = flag.String("release", "", `the directory of "make release", whose package is tested in place of a new one`)

// train stands in for the reader's train.py. The image's python is a shell.
const train = `case $1 in 0.1) loss=24 ;; 0.01) loss=31 ;; *) loss=38 ;; esac
sleep 3; echo "lr $1: loss 0.$loss"
`

// The machine does not see the clone, so the package must bring all that the sweep needs.
func TestThePackageRunsTheREADMEsSweep(t *testing.T) {
	page, err := manual.Read("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	dir := *release
	if dir == "" {
		dir = t.TempDir()
		here(t, "make", "-o", "build", "packages", "ARCHS="+runtime.GOARCH, "SYSTEMS=", "PACKAGES="+dir)
	}
	found, err := filepath.Glob(filepath.Join(dir, "ddocker_*_"+runtime.GOARCH+".deb"))
	if len(found) != 1 {
		t.Fatalf("%s has the packages %q (%v)", dir, found, err)
	}

	m := boot(t, 1)
	m.bring(found[0], "/ddocker.deb")
	m.sh("dpkg -i /ddocker.deb")
	m.plugGPUs()
	m.write("/etc/gpus", "driver 580.95.05\ncuda 13.0\n"+strings.Repeat("gpu model=NVIDIA GeForce RTX 3090\n", 2))
	m.sh("echo 234 >/run/uvm; sed -i /DDOCKER_CONFIG/d /etc/default/ddocker")
	m.startEngine("{}")
	m.sh("systemctl enable --now ddocker; useradd -m -G ddocker alice")

	image := regexp.MustCompile(`pytorch/\S+`).FindString(page.Steps[0].Command)
	m.sh(`mkdir -p /tmp/image/bin; cd /tmp/image; cp /bin/busybox bin/; ln -s busybox bin/sh; ln -s busybox bin/sleep
		printf '#!/bin/sh\nexec sh "$@"\n' >bin/python; chmod +x bin/python
		tar -c . | ddocker import -c 'ENV PATH=/bin' - ` + image + "; ddocker image share " + image)
	m.write("/home/alice/study/train.py", train)

	for _, step := range page.Steps {
		said := m.must("su", "-", "alice", "-c", "cd study; "+step.Command)
		for line := range strings.Lines(step.Output) {
			if !strings.HasPrefix(line, "Sent ") { // the size is that of another train.py
				m.shows(said, "^"+regexp.QuoteMeta(strings.TrimSpace(line))+"$")
			}
		}
	}
}
