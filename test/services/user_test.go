//go:build services

package services

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/test/lab"
)

// user types commands on a laptop, and remembers the advice that they print.
type user struct {
	*lab.Laptop
	prelude string
	// followed says for each advised command whether the user has typed it.
	followed map[string]bool
}

// newUser returns alice, who asks h1 and has compose 5 and restic. Her scripts know the directories $tools and $testdata.
func newUser(t *testing.T, l *lab.Lab) *user {
	t.Helper()
	root, err := lab.Root()
	if err != nil {
		t.Fatal(err)
	}
	u := &user{Laptop: l.Host(1).NewLaptop(t, "alice"), followed: map[string]bool{}}
	u.prelude = fmt.Sprintf("tools=%s/bin/services testdata=%[1]s/test/services/testdata; export COMPOSE_PROGRESS=plain\n", root)
	u.want(t, "mkdir -p .docker/cli-plugins; ln -s $tools/env/bin/docker-compose .docker/cli-plugins/; ln -s $tools/env/bin/restic bin/", "")
	return u
}

var (
	advised = regexp.MustCompile(`"((?:ddocker|docker) [^"\n]+)"`)
	// readOnly matches the advice that is followed at once.
	readOnly = regexp.MustCompile(`^d?docker (nodes|ps|why|logs|inspect|volume ls|doctor|notices)\b`)
	// ofRecoveries matches the advice that TestFourRecoveriesOfADatabase follows. Each of these restores advises another, to undo it.
	ofRecoveries = regexp.MustCompile(`^ddocker (cp --from-backup |volume restore \w+( --at |-on-))`)
)

// try runs a script, and returns its output and whether it has succeeded.
func (u *user) try(t *testing.T, script string) (string, bool) {
	t.Helper()
	out, err := u.Command(t.Context(), u.prelude+script).CombinedOutput()
	return strings.ReplaceAll(string(out), `\"`, `"`), err == nil
}

// read notes the advice in an output.
func (u *user) read(t *testing.T, out string) {
	t.Helper()
	for _, groups := range advised.FindAllStringSubmatch(out, -1) {
		command := groups[1]
		if _, known := u.followed[command]; known {
			continue
		}
		u.followed[command] = readOnly.MatchString(command)
		if u.followed[command] {
			u.want(t, command, "")
		}
	}
}

func (u *user) expect(t *testing.T, script, pattern string, success bool) string {
	t.Helper()
	out, succeeded := u.try(t, script)
	t.Logf("$ %s\n%s", script, out)
	if succeeded != success || !regexp.MustCompile(pattern).MatchString(out) {
		t.Fatalf("%s: success is %v; want %v and %q", script, succeeded, success, pattern)
	}
	u.read(t, out)
	return out
}

// want runs a script that must succeed, and print something that matches the pattern.
func (u *user) want(t *testing.T, script, pattern string) string {
	t.Helper()
	return u.expect(t, script, pattern, true)
}

// wantRefusal is want for a script that must fail.
func (u *user) wantRefusal(t *testing.T, script, pattern string) {
	t.Helper()
	u.expect(t, script, pattern, false)
}

// await repeats a script until it succeeds and prints something that matches the pattern.
func (u *user) await(t *testing.T, script, pattern string) {
	t.Helper()
	lab.Eventually(t, 2*time.Minute, func() error {
		if out, succeeded := u.try(t, script); !succeeded || !regexp.MustCompile(pattern).MatchString(out) {
			return fmt.Errorf("%s: want %q, got:\n%s", script, pattern, out)
		}
		return nil
	})
}

// follow types the advice that begins with these words. The pairs replace its placeholders.
func (u *user) follow(t *testing.T, words string, pairs ...string) {
	t.Helper()
	for _, command := range slices.Sorted(maps.Keys(u.followed)) {
		if strings.HasPrefix(command, words) {
			u.followed[command] = true
			u.want(t, strings.NewReplacer(pairs...).Replace(command), "")
			return
		}
	}
	t.Fatalf("no message has advised %q: %v", words, u.followed)
}

// wantAllFollowed fails if the user has not typed an advised command.
func (u *user) wantAllFollowed(t *testing.T) {
	t.Helper()
	for command, followed := range u.followed {
		if !followed && !ofRecoveries.MatchString(command) {
			t.Errorf("the story does not follow the advice %q", command)
		}
	}
}
