package house

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// inRepository returns a function that runs shell commands in a new git repository, which has a script of test/.
// The command commit commits everything.
func inRepository(t *testing.T, script string) func(commands string) string {
	t.Chdir(root)
	dir := t.TempDir()
	run := func(commands string) string {
		t.Helper()
		const prelude = `here=$PWD; cd "$0"; commit() { git add -A; git -c user.name=a -c user.email=a@b commit -qm a; }; `
		out, err := exec.Command("bash", "-ec", prelude+commands, dir).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", commands, err, out)
		}
		return strings.Join(strings.Fields(string(out)), " ")
	}
	run(`git init -q; mkdir test bin; cp "$here/test/` + script + `" test; echo /bin/ >.gitignore; commit`)
	return run
}

// withSuites returns a repository with the suites a, b and c, and a function that runs suites.sh after some commands.
// That function returns the suites that were made.
func withSuites(t *testing.T) (run func(commands string) string, made func(before, args string) string) {
	run = inRepository(t, "suites.sh")
	run(`printf 'a b c:\n\t@echo $@ >>bin/made; test ! -f bin/$@.edits || touch edited; test ! -f bin/$@.fails\n' >Makefile; mkdir docs; commit`)
	return run, func(before, args string) string {
		t.Helper()
		return run(before + "\n: >bin/made; PAGES=c:docs/typed.md test/suites.sh " + args + " >bin/out 2>&1 || echo failed; cat bin/made")
	}
}

func TestSuitesGoOnWhereTheyStoppedOnTheSameFiles(t *testing.T) {
	run, made := withSuites(t)
	// Two passes may begin in different seconds, and the order is another test's subject.
	const sameAge = "sed -si 's/^[0-9]*/1/' .git/suite-passes/* || true\n"
	for _, c := range []struct{ what, before, flag, want string }{
		{"at first", "touch bin/b.fails", "--resume", "failed a b c"},
		{"after a failure", "", "--resume", "failed b"},
		{"the status while one is due", "", "--status", "failed"},
		{"after a commit of the same content", "touch docs/new.md; commit; rm bin/b.fails", "--resume", "b"},
		{"without the flag", "", "", "a b c"},
		{"with a limit on lanes", "", "--lanes 1", "a b c"},
		{"when all have passed", "", "--resume", ""},
		{"the status then", "", "--status", ""},
		{"after make clean", "rm -r bin; mkdir bin", "--resume", ""},
		{"after edits of pages", "touch README.md docs/other.md", "--resume", ""},
		{"after an edit of a page that c types", "touch docs/typed.md", "--resume", "c"},
		{"with an untracked file", "touch new", "--resume", "a b c"},
		{"after its commit", "commit", "--resume", ""},
		{"with an edit during b", "echo >>Makefile; touch bin/b.edits", "--resume", "a b c"},
		{"when that edit is undone", "rm edited bin/b.edits", "--resume", "b c"},
	} {
		if got := made("{ "+sameAge+"} 2>/dev/null; "+c.before, c.flag+" a b -- c"); got != c.want {
			t.Errorf("%s: got %q, want %q\n%s", c.what, got, c.want, run("cat bin/out"))
		}
	}

	commit := run("git rev-parse --short=8 HEAD")
	if got := run("test/suites.sh --commit a; test/suites.sh --commit unknown"); got != commit {
		t.Errorf("a has passed at %q, want %q", got, commit)
	}
	if got := run("test/suites.sh --status a"); !strings.Contains(got, " a passed "+commit+"+edits ") {
		t.Errorf("the status is %q", got)
	}
}

func TestARepairedTestRepeatsOnlyTheSuitesThatUseIt(t *testing.T) {
	run, made := withSuites(t)
	run(`cat >Makefile <<'END'
a: RUNS = go test ./test/a | go run ./test/progress
b: RUNS = test/web/build.sh; go test ./test/b
c: RUNS = go run ./test/sim
d: RUNS = go test ./...
e: RUNS = go test .
a b c d e:
	@echo $@ >>bin/made; : '$(RUNS)'
END
		mkdir -p agent api/apitest selftest test/{a,b,lab,stored}/testdata test/{progress,web,sim,vnet,new}
		echo '"ddocker/test/lab"' >test/a/a_test.go; echo '../web/build.sh' >test/lab/lab.sh
		printf '// See test/lab.\n"ddocker/test/stored"' >test/b/b_test.go; echo testdata >test/stored/stored.go
		echo '"ddocker/api/apitest"' >agent/agent_test.go; echo '"ddocker/test/vnet"' >api/apitest/world.go
		touch test/{progress,sim}/main.go; commit`)
	made("", "--resume a b -- c d e")

	for _, c := range []struct{ what, file, want string }{
		{"a suite's test", "test/a/a_test.go", "a"},
		{"its data", "test/b/testdata/new", "b"},
		{"an imported tool", "test/lab/lab.go", "a"},
		{"that tool's test", "test/lab/lab_test.go", ""},
		{"the data of that test", "test/lab/testdata/new", ""},
		{"data that a tool reads", "test/stored/testdata/new", "b"},
		{"a script that a recipe and a tool run", "test/web/build.sh", "a b"},
		{"a tool that a recipe runs", "test/progress/main.go", "a"},
		{"a test that the simulator builds", "agent/agent_test.go", "c"},
		{"a tool of that test's tool", "test/vnet/vnet.go", "c"},
		{"a test of another package", "api/api_test.go", ""},
		{"a directory that no recipe names", "test/new/new.go", ""},
		{"the program", "api/api.go", "a b c"},
		{"a package that only sounds like a test", "selftest/run.go", "a b c"},
		{"the recipes", "Makefile", "a b c"},
	} {
		// d runs all tests, and it is unclear which e runs. The order is another test's subject.
		got := strings.Fields(made("echo >>"+c.file, "--resume a b -- c d e"))
		slices.Sort(got)
		if want := strings.Fields(c.want + " d e"); !slices.Equal(got, want) {
			t.Errorf("after an edit of %s: got %q, want %q\n%s", c.what, got, want, run("cat bin/out"))
		}
	}
}

func TestSuitesThatPassedLongestAgoRunFirstAndWithinTheLimit(t *testing.T) {
	run, made := withSuites(t)
	const passed = `mkdir -p .git/suite-passes; passed() { echo "$2 $3 commit hash" >.git/suite-passes/$1; }; `
	for _, c := range []struct{ what, passes, args, want string }{
		{"in one list", "passed a 3 1; passed b 1 1; passed c 2 1", "a b c", "b c a"},
		{"one that has never passed", "passed a 1 1; passed b 2 1; rm .git/suite-passes/c", "a b c", "c a b"},
		{"lanes before those that run alone", "passed a 3 1; passed b 1 1; passed c 2 1", "a -- b c", "b c a"},
		{"the first lane keeps its place", "passed a 3 1; passed b 2 1; passed c 1 1", "--lanes 1 -- a -- b -- c", "a c b"},
		{"one that does not fit", "passed a 1 60; passed b 2 7200; passed c 3 60", "--for 90m a b c", "a c"},
		{"the oldest is too long", "passed a 2 7200; passed b 1 7200; passed c 3 60", "--for 1h a -- b c", "b c"},
		{"a limit without a unit", "", "--for 2 a b c", "failed"},
	} {
		if got := made(passed+c.passes, "--resume "+c.args); got != c.want {
			t.Errorf("%s: got %q, want %q\n%s", c.what, got, c.want, run("cat bin/out"))
		}
	}
}

func TestNoSuiteStartsAfterCtrlC(t *testing.T) {
	run, _ := withSuites(t)
	run(`printf 'pressed:\n\t@trap "" INT; kill -INT 0; false\n' >>Makefile`)
	// make ends by the signal, or with an error of its own.
	run(`printf '#!/bin/sh\ntrap "exit 2" INT; %s "$@"\n' "$(command -v make)" >bin/make; chmod +x bin/make`)
	got := run(`: >bin/made; PATH=$PWD/bin:$PATH setsid -w env --default-signal=INT test/suites.sh a pressed b -- c >bin/out 2>&1 || true; cat bin/made`)
	if got != "a" {
		t.Errorf("the suites %q were made\n%s", got, run("cat bin/out"))
	}
}

// A stand-in for errcheck complains of the first two lines of a.go.
func TestOnlyNewLinesAreLinted(t *testing.T) {
	filter, err := exec.Command("go", "tool", "-n", "revgrep").Output()
	if err != nil {
		t.Fatal(err)
	}
	run := inRepository(t, "lint.sh")
	run(`cat >bin/go <<'END'
#!/bin/sh
if [ $2 = revgrep ]; then shift 2; exec ` + strings.TrimSpace(string(filter)) + ` "$@"; fi
printf 'a.go:1:1: first\na.go:2:1: second\n'; exit ${ERRCHECK:-1}
END
		printf '#!/bin/sh\necho "new.sh:1:1: script"; exit 1\n' >bin/shellcheck; chmod +x bin/*
		printf 'old\nold too\n' >a.go; commit; git tag base`)

	for _, c := range []struct{ what, before, want string }{
		{"old lines", "", "passed"},
		{"a linter that cannot read the code", "export ERRCHECK=2", "failed"},
		{"an untracked script", "echo >new.sh", "new.sh:1:1: script failed"},
		{"a committed change", "rm new.sh; sed -i 2s/old/new/ a.go; commit", "a.go:2:1: second failed"},
		{"a shallow clone", "git checkout -q base a.go; commit; git clone -q --depth 1 --no-tags file://$PWD bin/clone; cd bin/clone", "failed"},
	} {
		got := run("PATH=$PWD/bin:$PATH; " + c.before + "\n" + `{ test/lint.sh base '' 2>&1 && echo passed || echo failed; } | grep -v '^lint:\|^fatal:'`)
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.what, got, c.want)
		}
	}
}

// A stand-in for "make packages" has a compiler only for amd64.
func TestAReleaseIsWholeAndFromACleanTree(t *testing.T) {
	run := inRepository(t, "../packaging/release.sh")
	run(`printf 'packages:\n\t@mkdir -p $(PACKAGES) bin/clients/windows-amd64; touch $(PACKAGES)/ddocker_1_amd64.deb bin/clients/windows-amd64/ddocker.exe\n' >Makefile; commit`)
	for _, c := range []struct{ before, want string }{
		{"touch stray", "?? stray failed"},
		{"rm stray; echo >>Makefile", "M Makefile failed"},
		{"commit; ARCHS='amd64 arm64'", "no package for arm64: install its compiler, as named above failed"},
		{"", "ddocker-client_1_windows-amd64.exe: OK ddocker_1_amd64.deb: OK"},
	} {
		got := run("export LC_ALL=C VERSION=1 ARCHS=amd64 SYSTEMS=windows-amd64; " + c.before +
			"\ntest/release.sh bin/release && cd bin/release && sha256sum -c SHA256SUMS || { echo failed; test ! -e bin/release; }")
		if !strings.HasSuffix(got, c.want) {
			t.Errorf("after %q: got %q, want %q", c.before, got, c.want)
		}
	}
}

func TestChangedPackagesAreThoseOfTheEditsOrElseOfTheLastCommit(t *testing.T) {
	run := inRepository(t, "changed.sh")
	run("mkdir -p a/testdata b/c/list d docs packaging test/docs test/house; touch a/a.go b/b.go b/c/c.go d/d.go test/docs/docs.go test/house/doc.go; commit")
	for _, c := range []struct{ change, want string }{
		{"echo >b/b.go; touch a/testdata/new.go", "ddocker/a ddocker/b"},
		{"commit", "ddocker/a ddocker/b"},
		{"touch b/c/list/x.txt docs/page.md", "ddocker/b/c ddocker/test/docs"},
		{"commit; git mv d/d.go a", "ddocker ddocker/a"},
		{"commit; touch test/new.sh packaging/default", "ddocker/test/house"},
		{"mkdir b/blackbox; touch b/blackbox/doc.go; commit; echo >>b/b.go", "ddocker/b ddocker/b/blackbox"},
	} {
		if got := run(c.change + "; test/changed.sh"); got != c.want {
			t.Errorf("after %q: got %q, want %q", c.change, got, c.want)
		}
	}
}
