package house

import (
	"os/exec"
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

func TestSuitesGoOnWhereTheyStoppedOnTheSameTree(t *testing.T) {
	run := inRepository(t, "suites.sh")
	run(`printf 'a b c:\n\t@echo $@ >>bin/made; test ! -f bin/$@.edits || touch edited; test ! -f bin/$@.fails\n' >Makefile`)
	for _, c := range []struct{ what, before, flag, want string }{
		{"at first", "touch bin/b.fails", "--resume", "failed a b c"},
		{"after a failure", "", "--resume", "failed b"},
		{"after a commit of the same content", "commit; rm bin/b.fails", "--resume", "b"},
		{"without the flag", "", "", "a b c"},
		{"with a limit on lanes", "", "--lanes 1", "a b c"},
		{"when all have passed", "", "--resume", ""},
		{"with an untracked file", "touch new", "--resume", "a b c"},
		{"with an edit during b", "echo >>Makefile; touch bin/b.edits", "--resume", "a b c"},
		{"when that edit is undone", "rm edited bin/b.edits", "--resume", "b c"},
	} {
		got := run(c.before + "\n: >bin/made; test/suites.sh " + c.flag + " a b -- c >bin/out 2>&1 || echo failed; cat bin/made")
		if got != c.want {
			t.Errorf("%s: got %q, want %q\n%s", c.what, got, c.want, run("cat bin/out"))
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
