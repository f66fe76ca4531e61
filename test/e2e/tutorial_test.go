package e2e

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"

	"ddocker/test/lab"
)

// TestTutorial types the console blocks of docs/admin/tutorial.md into a terminal, and compares what appears
// with the page. These things stand in for what the lab lacks:
//
//	gpu1, gpu2     h1 and h2, with simulated GPUs. The test starts their agents with the page's
//	               info.json; "ddocker setup" does that over ssh, and test/systemd tests it
//	the laptops    h3 without an agent, with a home for each user
//	sending a file all commands run in one directory
//	Jupyter        an image of busybox, see notebookImage. test/editors opens a real Jupyter
//
// The page's blocks of sh (install, setup, pull) are not played.
func TestTutorial(t *testing.T) {
	page, err := os.ReadFile("../../docs/admin/tutorial.md")
	if err != nil {
		t.Fatal(err)
	}
	steps := tutorialSteps(t, string(page))
	l := bare(t)
	r := reader{dir: t.TempDir(), machines: map[string]*lab.Host{"gpu1": l.Host(1), "gpu2": l.Host(2), "laptop": l.Host(3)}}
	r.setUp(t, l, strings.Join(fenced(string(page), "json"), ""))
	for _, s := range steps {
		r.play(t, s)
	}
}

// tutorialStep is a command of the tutorial, with the output that the page shows.
type tutorialStep struct{ user, machine, command, output string }

// fenced returns the texts of a page's blocks in one language.
func fenced(page, language string) (texts []string) {
	for _, block := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllStringSubmatch(page, -1) {
		texts = append(texts, block[1])
	}
	return texts
}

func tutorialSteps(t *testing.T, page string) (steps []tutorialStep) {
	prompt := regexp.MustCompile(`^(\w+)@(\w+)[#$] (.+)`)
	for _, block := range fenced(page, "console") {
		if !prompt.MatchString(block) {
			t.Fatalf("this block does not begin with a prompt:\n%s", block)
		}
		for line := range strings.Lines(block) {
			if p := prompt.FindStringSubmatch(line); p != nil {
				steps = append(steps, tutorialStep{user: p[1], machine: p[2], command: p[3]})
			} else {
				steps[len(steps)-1].output += line
			}
		}
	}
	if len(steps) == 0 {
		t.Fatal("the page has no console block")
	}
	return steps
}

// varying matches what differs from run to run, or with the machine that has the lab.
var varying = regexp.MustCompile(strings.Join([]string{
	`\b[0-9a-f]{64}\b|\b[0-9a-f]{48}\b`, // IDs, Jupyter's token
	`\b[\d.]+:7722\b`,                   // addresses of hosts
	`\b(\d+[sm])+\b`,                    // ages
	`\b\d+/\d+ +[\d.]+/\d+G( +[\d.]+[MGT]B/[\d.]+[MGT]B)?`, // cores, memory and disks of hosts
}, "|"))

// steady returns output without the values that may vary, and without the widths of columns.
func steady(output string) string {
	var lines []string
	for line := range strings.Lines(varying.ReplaceAllString(output, "…")) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return strings.Join(lines, "\n")
}

func (s tutorialStep) compare(output string) error {
	if steady(output) != steady(s.output) {
		return fmt.Errorf("%s@%s: %s\nthe page shows:\n%s\nthe command prints:\n%s", s.user, s.machine, s.command, s.output, output)
	}
	return nil
}

// reader is the person who follows the tutorial.
type reader struct {
	dir      string
	machines map[string]*lab.Host
}

// notebookImage makes the image "notebook" from busybox. Its web server has the name and port of
// Jupyter, writes the file in which Jupyter tells its token, and ends at SIGTERM. Busybox finds its
// applet in the last part of the name, and "ddocker forward" the program in the first word.
const notebookImage = `
mkdir -p image/bin image/www; cd image
cp "$(command -v busybox)" bin/; ln -s busybox bin/sh
echo notebook >www/index.html
cat >bin/start-notebook <<'END'
#!/bin/sh
(exec -a 'jupyter-lab /httpd' /bin/busybox -f -p 8888 -h /www) &
echo '{"port":8888,"base_url":"/","token":"4f1c9be07d2a63c58e11b0f7a94d3c26e85b7a01d9f4c362"}' >/jpserver-$!.json
trap 'exit 0' TERM
wait
END
chmod +x bin/start-notebook
tar -c . | ddocker import -c 'ENV JUPYTER_RUNTIME_DIR=/' -c 'CMD ["/bin/start-notebook"]' - notebook
`

// setUp does what the blocks of sh do on real machines.
func (r reader) setUp(t *testing.T, l *lab.Lab, info string) {
	config := filepath.Join(r.dir, "info.json")
	if err := os.WriteFile(config, []byte(info), 0o600); err != nil {
		t.Fatal(err)
	}
	founder, err := os.ReadFile(filepath.Join(l.Dir, "h1", "address"))
	if err != nil {
		t.Fatal(err)
	}
	gpu1, gpu2 := r.machines["gpu1"], r.machines["gpu2"]
	gpu1.GPUs(t, "gpu model=NVIDIA TITAN Xp")
	gpu2.GPUs(t, "gpu mem=81920 model=NVIDIA A100-SXM4-80GB")
	gpu1.StartAgent(t, "--name", "gpu1", "--config", config)
	gpu2.StartAgent(t, "--name", "gpu2", "--config", config,
		"--join", strings.TrimSpace(string(founder)), "--token", strings.TrimSpace(gpu1.DDocker(t, "token")))
	if out, err := r.shell(t.Context(), t, tutorialStep{user: "root", machine: "gpu1", command: notebookImage}).CombinedOutput(); err != nil {
		t.Fatalf("make the image: %v\n%s", err, out)
	}
}

// shell prepares a step's command. A laptop knows the cluster only by its user's login.
func (r reader) shell(ctx context.Context, t *testing.T, s tutorialStep) *exec.Cmd {
	host, known := r.machines[s.machine]
	if !known {
		t.Fatalf("the lab has no machine %s", s.machine)
	}
	args := []string{"env", "-u", "DOCKER_HOST", "-u", "DOCKER_CONFIG"}
	if s.machine == "laptop" {
		args = append(args, "-u", "DDOCKER_HOST")
	}
	cmd := host.Command(ctx, append(args, "HOME="+filepath.Join(r.dir, s.user), "USER="+s.user, "TERM=dumb", "NO_COLOR=1", "DDOCKER_NOTICES=off",
		"bash", "--norc", "-ec", s.command)...)
	cmd.Dir = r.dir
	return cmd
}

// looking matches commands that change nothing. They are repeated until the cluster has got as far as
// the page, as a person would repeat them. All others get one try.
var looking = regexp.MustCompile(`^ddocker (nodes|ps|nvidia-smi|queue|why)\b`)

func (r reader) play(t *testing.T, s tutorialStep) {
	if looking.MatchString(s.command) {
		lab.Eventually(t, time.Minute, func() error { return r.typeIn(t, s) })
	} else if err := r.typeIn(t, s); err != nil {
		t.Fatal(err)
	}
}

// typeIn runs a step on a terminal. If the page shows ^C, it opens the address that the command has
// printed, and then presses those keys.
func (r reader) typeIn(t *testing.T, s tutorialStep) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := r.shell(ctx, t, s)
	terminal, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: 50, Cols: 100})
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	var screen strings.Builder
	before, interrupted := strings.CutSuffix(s.output, "^C\n")
	if interrupted {
		for lines := strings.Count(before, "\n"); strings.Count(screen.String(), "\n") < lines; {
			if _, err := io.CopyN(&screen, terminal, 1); err != nil {
				break // the comparison shows what is missing
			}
		}
		address := regexp.MustCompile(`http://\S+`).FindString(screen.String())
		if got := r.machines[s.machine].Run("curl", "-fsS", "--noproxy", "*", address); got.Stdout != "notebook\n" {
			t.Errorf("%s: the address %q does not lead to the container: %+v", s.command, address, got)
		}
		terminal.WriteString("\x03")
	}
	io.Copy(&screen, terminal) // a terminal ends with an error when its last process has gone
	if err := cmd.Wait(); err != nil && (!interrupted || ctx.Err() != nil) {
		return fmt.Errorf("%s: %w\n%s", s.command, err, screen.String())
	}
	return s.compare(screen.String())
}
