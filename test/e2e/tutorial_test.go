package e2e

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ddocker/test/lab"
	"ddocker/test/manual"
)

var update = flag.Bool("update", false, "write the real output into the tutorial")

// TestTutorial types the console blocks of docs/admin/tutorial.md into a terminal, and compares what appears
// with the page. These things stand in for what the lab lacks:
//
//	gpu1, gpu2     h1 and h2, with simulated GPUs. The test starts their agents with the page's
//	               info.json; "ddocker setup" does that over ssh, and test/systemd tests it
//	the laptops    h3 without an agent, with a home for each user
//	sending a file all commands run in one directory
//	Jupyter        an image of busybox, see test/manual/notebook.sh. test/editors opens a real Jupyter
//
// The page's blocks of sh (install, setup, pull) are not played. With -update, the real output is written into the page.
func TestTutorial(t *testing.T) {
	page, err := manual.Read("../../docs/admin/tutorial.md")
	if err != nil {
		t.Fatal(err)
	}
	l := bare(t)
	s := tutorialSite{T: t, dir: t.TempDir(), machines: map[string]*lab.Host{"gpu1": l.Host(1), "gpu2": l.Host(2), "laptop": l.Host(3)}}
	s.setUp(strings.Join(manual.Fenced(page.Text, "json"), ""))

	r := manual.Reader{Page: page, Width: 100, Update: *update, Shell: s.shell, Look: s.openAddress}
	r.Finish(t)
}

// tutorialSite has the machines of the tutorial.
type tutorialSite struct {
	*testing.T
	dir      string
	machines map[string]*lab.Host
}

// setUp does what the blocks of sh do on real machines.
func (s tutorialSite) setUp(info string) {
	config := filepath.Join(s.dir, "info.json")
	if err := os.WriteFile(config, []byte(info), 0o600); err != nil {
		s.Fatal(err)
	}

	gpu1, gpu2 := s.machines["gpu1"], s.machines["gpu2"]
	gpu1.GPUs(s, "gpu model=NVIDIA TITAN Xp")
	gpu2.GPUs(s, "gpu mem=81920 model=NVIDIA A100-SXM4-80GB")
	gpu1.StartAgent(s, "--name", "gpu1", "--config", config)
	gpu2.StartAgent(s, "--name", "gpu2", "--config", config, "--join", gpu1.Address(s), "--token", strings.TrimSpace(gpu1.DDocker(s, "token")))

	if got := gpu1.Run("../manual/notebook.sh"); got.Code != 0 {
		s.Fatalf("make the image: %+v", got)
	}
}

// shell prepares a step's command. A laptop knows the cluster only by its user's login.
func (s tutorialSite) shell(step *manual.Step) *exec.Cmd {
	host, known := s.machines[step.Machine]
	if !known {
		s.Fatalf("the lab has no machine %s", step.Machine)
	}

	args := []string{"env", "-u", "DOCKER_HOST", "-u", "DOCKER_CONFIG"}
	if step.Machine == "laptop" {
		args = append(args, "-u", "DDOCKER_HOST")
	}
	cmd := host.Command(s.Context(), append(args, "HOME="+filepath.Join(s.dir, step.User), "USER="+step.User, "TERM=dumb", "NO_COLOR=1", "DDOCKER_NOTICES=off",
		"bash", "--norc", "-ec", step.Command)...)
	cmd.Dir = s.dir
	return cmd
}

// openAddress opens the address that a command has printed.
func (s tutorialSite) openAddress(step *manual.Step, screen string) {
	address := regexp.MustCompile(`http://\S+`).FindString(screen)
	if got := s.machines[step.Machine].Run("curl", "-fsS", "--noproxy", "*", address); got.Stdout != "notebook\n" {
		s.Errorf("%s: the address %q does not lead to the container: %+v", step.Command, address, got)
	}
}
