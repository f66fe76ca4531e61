package code

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"ddocker/cli/platform"
)

// project is a directory of a user who has no configuration of git.
type project struct {
	*testing.T
	dir    string
	system platform.System
}

func newProject(t *testing.T, files ...string) project {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", "")
	t.Setenv("GIT_CONFIG_NOSYSTEM", "1")
	p := project{t, t.TempDir(), platform.Linux}
	p.write(files...)
	return p
}

func (p project) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p project) path(name string) string { return filepath.Join(p.dir, name) }

// write makes files: "name", "name=content", "name->target" or "directory/".
func (p project) write(files ...string) {
	p.Helper()
	for _, file := range files {
		name, content, _ := strings.Cut(file, "=")
		name, target, link := strings.Cut(name, "->")
		p.must(os.MkdirAll(filepath.Dir(p.dir+"/"+name), 0o755))
		if link {
			p.must(os.Symlink(target, p.path(name)))
		} else if !strings.HasSuffix(name, "/") {
			p.must(os.WriteFile(p.path(name), []byte(content), 0o644))
		}
	}
}

func (p project) git(dir string, args ...string) string {
	p.Helper()
	args = append([]string{"-C", p.path(dir), "-c", "user.name=a", "-c", "user.email=a@example.com", "-c", "protocol.file.allow=always"}, args...)
	out, err := exec.Command("git", args...).CombinedOutput()
	if err != nil {
		p.Fatalf("git %v: %v: %s", args, err, out)
	}
	return string(out)
}

func (p project) commit(dir string, forced ...string) {
	p.Helper()
	p.git(dir, "init", "-q")
	p.git(dir, "add", ".")
	p.git(dir, append([]string{"add", "-f"}, forced...)...)
	p.git(dir, "commit", "-qm", "all")
}

func (p project) scan(dir string) *Tree {
	p.Helper()
	tree, err := Scan(p.Context(), p.path(dir), p.system)
	p.must(err)
	return tree
}

func listPaths(tree *Tree) (paths []string) {
	for _, f := range tree.Files {
		paths = append(paths, f.Path)
	}
	return paths
}

func (p project) wantFiles(dir string, want ...string) *Tree {
	p.Helper()
	tree := p.scan(dir)
	if got := listPaths(tree); !slices.Equal(got, want) {
		p.Errorf("%s:\n got %q\nwant %q", dir, got, want)
	}
	return tree
}

// wantWarnings checks that there is one warning for each of the words.
func wantWarnings(t *testing.T, got []string, words ...string) {
	t.Helper()
	if !slices.EqualFunc(got, words, strings.Contains) {
		t.Errorf("warnings:\n got %q\nwant %q", got, words)
	}
}

func TestTheRulesOfGitHold(t *testing.T) {
	p := newProject(t, ".gitignore=*.log\ndata/\n", "a.py", "gone.py", "kept.log", "data/kept", "src/b.py", "src/.gitignore=!b.log\n")
	p.commit(".", "kept.log", "data/kept")
	head := strings.TrimSpace(p.git(".", "rev-parse", "HEAD"))
	if tree := p.scan("."); tree.Commit != head || tree.Changed {
		t.Errorf("commit %q, changed %v", tree.Commit, tree.Changed)
	}
	p.must(os.Remove(p.path("gone.py")))
	p.write("new é.py", "new.log", "data/big", "src/b.log", "src/c.log", "local", "global", ".git/info/exclude=local", "src/__pycache__/b.pyc", "../ignore=global")
	p.git(".", "config", "core.excludesFile", p.path("../ignore"))
	tree := p.wantFiles(".", ".gitignore", "a.py", "data/kept", "kept.log", "new é.py", "src/.gitignore", "src/b.log", "src/b.py")
	if tree.Commit != head || !tree.Changed || tree.Bytes != 19 || tree.Warnings != nil {
		t.Errorf("%+v", tree)
	}
	p.wantFiles("src", ".gitignore", "b.log", "b.py")
	if tree := p.wantFiles("data", "kept"); tree.Commit != head || tree.Changed {
		t.Errorf("%+v", tree)
	}
}

func TestAnIgnoredDirectoryIsSentWhenItIsTheRoot(t *testing.T) {
	p := newProject(t, ".gitignore=*\n", "try/x/a.py", "try/x/a.log", "try/x/.gitignore=*.log")
	p.commit(".", ".gitignore")
	if tree := p.wantFiles("try/x", ".gitignore", "a.py"); tree.Commit != "" {
		t.Errorf("the files are not those of commit %s", tree.Commit)
	}
}

func TestSubmodulesAndNestedRepositoriesHaveTheirOwnRules(t *testing.T) {
	p := newProject(t, "lib/.gitignore=*.o", "lib/l.txt", "lib/kept.o", "top/.gitignore=*.txt\nskipped", "top/a")
	p.commit("lib", "kept.o")
	p.commit("top")
	p.git("top", "submodule", "add", p.path("lib"), "sub")
	p.git("top", "clone", p.path("lib"), "nested")
	p.git("top", "clone", p.path("lib"), "skipped")
	p.write("top/sub/x.o", "top/sub/new.txt", "top/x.o", "top/.ddockerignore=.git*\nnested/kept.o")
	t.Setenv("GIT_DIR", p.path("top/.git"))
	p.wantFiles("top", ".ddockerignore", "a", "nested/l.txt", "sub/kept.o", "sub/l.txt", "sub/new.txt", "x.o")
}

func TestGitignoreHoldsWithoutGit(t *testing.T) {
	p := newProject(t, ".gitignore=*.log", "src/a.py", "src/a.log")
	wantWarnings(t, p.wantFiles(".", ".gitignore", "src/a.py").Warnings)
	p.commit(".")
	t.Setenv("PATH", "")
	wantWarnings(t, p.wantFiles("src", "a.py").Warnings, "git cannot list")
}

func TestPatternsMeanWhatTheyMeanToGit(t *testing.T) {
	p := newProject(t)
	p.git(".", "init", "-q")
	for _, dir := range []string{"", "a/", "b/", "a/a/", "a/b/", "b/a/b/"} {
		p.write(dir+"x", dir+"ab", dir+"1.o", dir+"#x", dir+"x ", dir+"-", dir+"!x")
	}
	parts := []string{"a", "b", "x", "*", "**", "?", "a*", "*.o", "[ab]", "[!a]", "[a-]", "[[:digit:]].o", `\#x`, "#x", `x\ `, "x ", `\!x`, "[", "a**"}
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(of ...string) string { return of[random.IntN(len(of))] }
	for range 100 {
		var files []string
		for _, file := range []string{".gitignore=", "a/.gitignore="} {
			for range 3 {
				line := pick(parts...)
				for range random.IntN(3) {
					line = pick(parts[:11]...) + "/" + line
				}
				file += pick("", "", "!") + pick("", "", "/") + line + pick("", "", "/") + "\n"
			}
			files = append(files, file)
		}
		p.write(files...)
		want := strings.FieldsFunc(p.git(".", "ls-files", "-zo", "--exclude-standard"), func(r rune) bool { return r == 0 })
		if p.wantFiles(".", want...); t.Failed() {
			t.Fatalf("with %q", files)
		}
	}
}

func TestIgnoreFileComesOnTop(t *testing.T) {
	p := newProject(t, ".gitignore=gen/\ndata/", "docs/a.md", "docs/keep.md", "src/x.ckpt", "gen/pb.py", "data/small/a.csv", "data/big.csv")
	p.commit(".")
	p.write(".ddockerignore=.*ignore\ndocs/\n!docs/keep.md\n*.ckpt\n!gen/\n!data/small/a.csv")
	p.wantFiles(".", "data/small/a.csv", "docs/keep.md", "gen/pb.py")
	wantWarnings(t, p.wantFiles("src").Warnings, "has no files")
	p.wantFiles("docs", "a.md", "keep.md")
}

func TestIgnoreFileIsReadAsPeopleSaveIt(t *testing.T) {
	const plain = ".ddockerignore\ndonnées/\nruns/old\n"
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(plain)
	for _, text := range []string{
		plain, wide, "\ufeff" + plain, strings.ReplaceAll(plain, "\n", "\r\n"), strings.ReplaceAll(plain, "\n", "\r"),
		"# data\n  .ddockerignore\t\n./donne\u0301es # large\n.\\runs\\old\\",
	} {
		newProject(t, IgnoreFile+"="+text, "donne\u0301es/a", "runs/old/a", "runs/new").wantFiles(".", "runs/new")
	}
	p := newProject(t, IgnoreFile+"=a\ndonn\xe9es/\n")
	if _, err := Scan(t.Context(), p.dir, p.system); err == nil || !strings.Contains(err.Error(), "line 2 is in another encoding") {
		t.Errorf("got %v", err)
	}
}

func TestGitsIgnoreFileIsReadAsBytes(t *testing.T) {
	for _, text := range []string{"\ufeffold\r\n", "# donn\xe9es\nold\n"} {
		newProject(t, ".gitignore="+text, "old/a", "new").wantFiles(".", ".gitignore", "new")
	}

	p := newProject(t, ".gitignore=\xff\xfeo\x00l\x00d\x00", "old/a")
	if _, err := Scan(t.Context(), p.dir, p.system); err == nil || !strings.Contains(err.Error(), "save it as UTF-8") {
		t.Errorf("a file in UTF-16 gives the error %v", err)
	}
}

func TestEnvFilesStayHomeAndThatIsSaid(t *testing.T) {
	p := newProject(t, ".gitignore=/.env\nvenv", ".env", "app/.env.local", ".env.example", "venv/.env")
	p.commit(".")
	wantWarnings(t, p.wantFiles(".", ".env.example", ".gitignore").Warnings, `".env", "app/.env.local". Pass`)
	p.write(IgnoreFile + "=.*\n!.env")
	wantWarnings(t, p.wantFiles(".", ".env").Warnings)
}

func TestTheKeysOfAHomeDirectoryAreNotSent(t *testing.T) {
	p := newProject(t, ".ddocker/key.pem", ".ssh/id_ed25519", ".aws/credentials", ".netrc", ".git-credentials", "secrets.env", "huggingface/token", "conda.env/a", "train.py")
	wantWarnings(t, p.wantFiles(".", "conda.env/a", "train.py").Warnings, `".aws", ".ddocker", ".git-credentials" and 4 more. Pass`)
}

func TestLinksThatWillNotWorkAreNamed(t *testing.T) {
	p := newProject(t, "in/a", "in/.gitignore=ignored", "in/ignored", "far", "in/loop->loop", "in/d/near->../a", "in/d/top->..", "in/out->../far", "in/mount->/no/such", "in/lost->b", "in/hidden->ignored", "in/round->../in/a")
	p.write("in/d/absolute->"+p.path("in/a"), "alias->in")
	tree := p.scan("alias")
	wantWarnings(t, tree.Warnings, `targets with -v: "mount", "out"`, `will not work: "hidden", "loop", "lost"`)
	var links []string
	for _, f := range tree.Files {
		if f.Link != "" {
			links = append(links, f.Path+" "+f.Link)
		}
	}
	if want := []string{"d/absolute ../a", "d/near ../a", "d/top ..", "hidden ignored", "loop loop", "lost b", "mount /no/such", "out ../far", "round a"}; !slices.Equal(links, want) {
		t.Errorf("links: %q", links)
	}
}

func TestWhatAnImageCannotHaveIsNamed(t *testing.T) {
	p := newProject(t, "a", ".wh.a", ".wh.\x1b[2J", ".wh.c")
	p.must(syscall.Mkfifo(p.path(".gitignore"), 0o600))
	p.must(syscall.Mknod(p.path("socket"), syscall.S_IFSOCK, 0))
	wantWarnings(t, p.wantFiles(".", "a").Warnings, `".gitignore", ".wh.\x1b[2J", ".wh.a" and 2 more`)
	for _, name := range []string{"a", "absent"} {
		if _, err := Scan(t.Context(), p.path(name), p.system); err == nil {
			t.Errorf("%s is taken for a directory", name)
		}
	}
}

func TestLargestPartsComeFirst(t *testing.T) {
	tree := newProject(t, "a/x=12", "a/y/z=345", "a.txt=1234", "b/x=1", "c=123456").scan(".")
	if got := fmt.Sprint(tree.Largest(3)); got != "[{c 6} {a/ 5} {a.txt 4}]" {
		t.Error(got)
	}
}
