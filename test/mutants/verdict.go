package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// limit is how long the tests may look for one defect. The simulator has its own limit, for each batch of schedules.
const limit = 10 * time.Minute

// verdict is the result of a test run.
type verdict struct {
	failed bool
	test   string // the first failed test
	says   string // its first complaint
	took   time.Duration
}

// event is a line of "go test -json".
type event struct {
	Action, Test, Output string
}

// judge evaluates the output of "go test -json". It returns an error if the package does not
// compile or the tests do not end, because that proves nothing about a defect.
func judge(out []byte) (v verdict, err error) {
	lines := bufio.NewScanner(bytes.NewReader(out))
	lines.Buffer(nil, 1<<20)
	said := map[string]string{}
	build, ended, complains := "", false, ""
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			continue
		}
		switch e.Action {
		case "build-output":
			build += e.Output
		case "build-fail":
			return verdict{}, fmt.Errorf("it does not compile: %s", build)
		case "output":
			if strings.HasPrefix(e.Output, "panic: test timed out") {
				return verdict{}, errors.New("the tests did not finish")
			}
			if s := sentence(e.Output); s != "" && said[e.Test] == "" {
				said[e.Test] = s
				complains = cmp.Or(complains, e.Test)
			}
		case "fail":
			// A failed subtest is reported before its parent.
			if !v.failed && e.Test != "" {
				v.failed, v.test, v.says = true, e.Test, said[e.Test]
			}
			if !v.failed && e.Test == "" && complains != "" { // a panic ended the tests before their results
				v.failed, v.test, v.says = true, complains, said[complains]
			}
			ended = true
		case "pass", "skip":
			ended = true
		}
	}
	if err := lines.Err(); err != nil {
		return verdict{}, err
	}
	if !ended {
		return verdict{}, errors.New("no test was run")
	}
	return v, nil
}

var complaint = regexp.MustCompile(`^\s*\w+_test\.go:\d+: (.*\S)|^(panic: .*\S)|^(fatal error: .*\S)`)

// sentence returns the complaint in a line of a test's output, or "".
func sentence(output string) string {
	found := complaint.FindStringSubmatch(output)
	if found == nil {
		return ""
	}
	return strings.Join(found[1:], "")
}

// run lets the catcher test the program, with or without an overlay.
func (c *catcher) run(ctx context.Context, root, overlay string) (verdict, error) {
	began := time.Now()
	v, err := c.look(ctx, root, overlay)
	v.took = time.Since(began)
	return v, err
}

func (c *catcher) look(ctx context.Context, root, overlay string) (verdict, error) {
	if c.isSimulator() {
		return c.simulate(ctx, root, overlay)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	args := []string{"test", "-json", "-vet=off", "-ldflags=-w", "-timeout", (limit - 10*time.Second).String()}
	if overlay != "" {
		args = append(args, "-count=1", "-failfast", "-overlay", overlay)
	}
	args = append(args, c.where, "-run", c.args[0])
	out, failure := output(ctx, root, append(args, c.args[1:]...))
	v, err := judge(out)
	if err == nil && v.failed != (failure != nil) {
		err = fmt.Errorf("the test results contradict the exit code of go test: %w", failure)
	}
	return v, err
}

// simulate runs the simulator. Its complaint must match what the defect is expected to break.
func (c *catcher) simulate(ctx context.Context, root, overlay string) (verdict, error) {
	args, wanted := []string{"run", "./test/sim", "-n", c.args[0]}, regexp.MustCompile("(?s).+")
	if c.where != simulator {
		args = []string{"run", "./test/sim", "-" + c.where, c.args[0]}
	}
	if overlay != "" {
		var err error
		if wanted, err = regexp.Compile("(?m)^seed [0-9]+( of [a-z]+)?: .*(" + strings.Join(c.args[1:], " ") + ").*$"); err != nil {
			return verdict{}, err
		}
		args = append(args, "-until", strings.Join(c.args[1:], " "))
		args = append(args, "-overlay", overlay, "-traces", filepath.Dir(overlay))
	}
	out, failure := output(ctx, root, args)
	if ctx.Err() != nil {
		return verdict{}, errors.New("the simulator did not finish")
	}
	if failure == nil {
		return verdict{}, nil
	}
	if bytes.Contains(out, []byte("build the simulator: ")) {
		return verdict{}, fmt.Errorf("it does not compile: %s", out)
	}
	said := wanted.Find(out)
	if said == nil { // it failed for another reason
		return verdict{}, fmt.Errorf("the simulator failed for another reason: %s", firstLine(out))
	}
	return verdict{failed: true, test: "the simulator", says: firstLine(said)}, nil
}

// output runs go and returns everything that it prints.
func output(ctx context.Context, root string, args []string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir, cmd.WaitDelay = root, time.Second
	return cmd.CombinedOutput()
}

func firstLine(out []byte) string {
	line, _, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	return line
}
