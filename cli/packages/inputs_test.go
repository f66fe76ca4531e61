package packages

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// readSent is Read and AddSources for a project of which all files are sent.
func readSent(t *testing.T, file string, files map[string]string) *Spec {
	t.Helper()
	spec := mustRead(t, file, files)
	if err := spec.AddSources(t.Context(), slices.Sorted(maps.Keys(files)), func(name string, _ int64) ([]byte, error) { return os.ReadFile(name) }); err != nil {
		t.Fatal(err)
	}
	return spec
}

func TestOnlyWhatABuildReadsChangesTheEnvironment(t *testing.T) {
	const setup, compiling = "import helper\nsetup(install_requires=open('deps.txt'), long_description=open('README.md'))", "setup(ext_modules=[])"
	const byAttribute = "[project]\nname = 'lib'\ndynamic = ['version']\n[tool.setuptools.dynamic]\nversion = {attr = 'lib.meta.VERSION'}"
	for _, c := range []struct {
		build, text, edited, to string
		changes                 bool
	}{
		{"setup.py", setup, "train.py", "print(2)", false},
		{"setup.py", setup, "README.md", "more", false},
		{"setup.py", setup, "lib/__init__.py", "__version__ = '1'\nimport os", false},
		{"setup.py", setup, "lib/kernel.cu", "more", false},
		{"setup.py", setup, "new/__init__.py", "", false},
		{"setup.py", setup, "lib/__init__.py", "__version__ = '2'", true},
		{"setup.py", setup, "deps.txt", "numpy", true},
		{"setup.py", setup, "helper.py", "more", true},
		{"setup.py", setup, "setup.py", setup + "\n", true},
		{"setup.py", compiling, "lib/kernel.cu", "more", true},
		{"setup.py", compiling, "train.py", "print(2)", false},
		{"pyproject.toml", byAttribute, "lib/meta.py", "VERSION = '2'", true},
		{"pyproject.toml", byAttribute, "pyproject.toml", byAttribute + "\n[tool.hatch.envs.test]\na = 1", false},
		{"pyproject.toml", ownProject, "lib/__init__.py", "__version__ = '2'", false},
		{"pyproject.toml", ownProject, "pyproject.toml", ownProject + "[project.scripts]\nfit = 'lib:fit'", true},
	} {
		files := map[string]string{
			"r.txt": "-e .", c.build: c.text, "train.py": "", "README.md": "", "deps.txt": "", "helper.py": "",
			"lib/__init__.py": "__version__ = '1'", "lib/meta.py": "VERSION = '1'", "lib/kernel.cu": "",
		}
		before := readSent(t, "r.txt", files).Digest()
		files[c.edited] = c.to
		if changes := readSent(t, "r.txt", files).Digest() != before; changes != c.changes {
			t.Errorf("with %q, an edit of %s changes the environment: %v", c.text, c.edited, changes)
		}
	}
}

func TestAVersionFromTagsOutlastsCommits(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct{ commands, want string }{
		{"git init -q; git commit -qm a --allow-empty", "0.1.dev0"},
		{"git tag v1.2.9", "1.2.9"},
		{"git commit -qm b --allow-empty", "1.2.10.dev0"},
		{"git commit -qm c --allow-empty", "1.2.10.dev0"},
	} {
		shell := exec.Command("sh", "-ec", strings.ReplaceAll(c.commands, "git ", "git -c user.name=a -c user.email=a@example.com "))
		shell.Dir = dir
		if said, err := shell.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, said)
		}
		if got := findTaggedVersion(t.Context(), dir); got != c.want {
			t.Errorf("after %q: %s", c.commands, got)
		}
	}
}

func TestUpdatesMakeOnlyPlainChanges(t *testing.T) {
	lock := func(packages ...string) string {
		text := "version = 1\n"
		for _, p := range packages {
			words := strings.Fields(p)
			text += "[[package]]\nname = '" + words[0] + "'\nversion = '" + words[1] + "'\nsource = { registry = 'https://" + words[2] + "' }\n"
		}
		return text
	}
	const installs = -1
	for _, c := range []struct {
		file, before, after string
		want                int
	}{
		{"r.txt", "a", "b[x] >=1, <2 ; os_name == 'posix'\na", 1},
		{"r.txt", "a==1\nb\n-e .", "A==2\nb>1\n-e .", 2},
		{"r.txt", "a\ngit+https://x/y", "git+https://x/y\na\nb", 1},
		{"r.txt", "a\nb", "a", installs},
		{"r.txt", "a", "a\n-e .", installs},
		{"r.txt", "-i https://cpu\na", "-i https://cuda\na", installs},
		{"r.txt", "a", "a\n--pre", installs},
		{"r.txt", "a", "a @ https://x/a.zip", installs},
		{"r.txt", "a @ https://x/1.zip", "a @ https://x/2.zip", installs},
		{"r.txt", "a", "a -f https://x", installs},
		{"r.txt", "a==1 --hash=sha256:00", "a==1 --hash=sha256:01", installs},
		{"e.yml", "dependencies: [python=3.12, a=1]", "dependencies: [python=3.12, a=2, pip, pip: [b]]", 3},
		{"e.yml", "dependencies: [python=3.12]", "dependencies: [python=3.13]", installs},
		{"e.yml", "dependencies: [a, b]", "dependencies: [a]", installs},
		{"e.yml", "dependencies: [a]", "dependencies: [a, pytorch-cuda=12]", installs},
		{"e.yml", "dependencies: [a]", "dependencies: ['other::a']", installs},
		{"e.yml", "dependencies: [a]", "channels: [other]\ndependencies: [a]", installs},
		{"e.yml", "dependencies: [a]", "variables: {A: b}\ndependencies: [a]", installs},
		{"uv.lock", lock("a 1 x", "b 1 x", "c 1 x"), lock("a 2 x", "c 1 x", "d 1 x"), 3},
		{"uv.lock", lock("a 1 x"), lock("a 1 x", "b 1 y"), installs},
		{"uv.lock", lock("a 1 x", "b 1 y"), lock("a 1 y", "b 1 x"), installs},
		{"uv.lock", lock("a 1 x"), "requires-python = '>=3.13'\n" + lock("a 1 x"), installs},
	} {
		outline := func(text string, more ...string) Outline {
			return mustRead(t, c.file, map[string]string{c.file: text, "pyproject.toml": "[project]\nname = 'study'"}).Outline(more)
		}
		if got, isUpdate := outline(c.before).CountChanges(outline(c.after)); isUpdate != (c.want != installs) || isUpdate && got != c.want {
			t.Errorf("%q to %q: %d, %v", c.before, c.after, got, isUpdate)
		}
		if _, isUpdate := outline(c.before).CountChanges(outline(c.before, "FORCE_CUDA=1")); isUpdate {
			t.Errorf("%q is updated with another variable", c.before)
		}
	}
}

func TestChainsOfUpdatesAreBounded(t *testing.T) {
	count := func(report string) (updates int) {
		for facts := new(Facts).After("size 100\n"); facts.TakesUpdate(); facts = facts.After(report) {
			updates++
		}
		return updates
	}
	if small, large := count("size 1\n"), count("size 40\n"); small != 16 || large != 3 || new(Facts).TakesUpdate() {
		t.Error(small, large)
	}
}

func TestVariablesDecideOnlyIfABuildCanReadThem(t *testing.T) {
	spec := mustRead(t, "r.txt", map[string]string{"r.txt": "a\n-c c.txt", "c.txt": "a==${RELEASE}"})
	env := strings.Fields("FORCE_CUDA=0 FORCE_CUDA=1 TORCH_CUDA_ARCH_LIST=9.0 CMAKE_ARGS=-DA MAX_JOBS=4 GIT_LFS_SKIP_SMUDGE=1 RELEASE=1 " +
		"LR=0.1 WITH_OPS=1 PIP_TOKEN=t https_proxy=p PYTHONPATH=/a CUDA_VISIBLE_DEVICES=0 " +
		"REQUESTS_CA_BUNDLE=/certs/lab.pem NETRC=/workspace/netrc SDK=/certs2")
	v := spec.SortVariables(env, []string{"PIP_TOKEN"}, []string{"/certs/"})

	const always = "CMAKE_ARGS=-DA FORCE_CUDA=1 GIT_LFS_SKIP_SMUDGE=1 MAX_JOBS=4 RELEASE=1 TORCH_CUDA_ARCH_LIST=9.0"
	for reads, want := range map[string]string{"": always, "WITH_OPS PIP_TOKEN PYTHONPATH": always + " WITH_OPS=1"} {
		if got := strings.Join(v.ListDeciding(strings.Fields(reads)), " "); got != want {
			t.Errorf("with builds that read %q: %s", reads, got)
		}
	}
	if strings.Join(v.Others, " ") != "SDK=/certs2 WITH_OPS=1 LR=0.1" || len(v.Access) != 2 {
		t.Errorf("%+v", v)
	}
}

func TestBranchesAreTheNamesThatCanMove(t *testing.T) {
	spec := readSent(t, "e.yml", map[string]string{
		"e.yml": "dependencies:\n- pip:\n  - a @ git+https://ann:hunter2@x/a.git@feature/b#subdirectory=c\n  - git+https://x/b\n" +
			"  - git+https://x/c@12abcde\n  - git+file:///in/image@main\n  - https://x/d.zip\n  - -e .",
		"pyproject.toml": "[project]\nname = 'study'\ndependencies = ['e @ git+https://x/e@v1 ; os_name == \"posix\"']",
	})

	var got []string
	for _, branch := range spec.ListBranches() {
		got = append(got, branch.String())
	}
	if want := []string{"https://x/a.git@feature/b", "https://x/b@HEAD", "https://x/e@v1"}; !slices.Equal(got, want) {
		t.Error(got)
	}
}

func TestOnlyLinksThatAreInstalledAreNeeded(t *testing.T) {
	const table = "[project]\nname = 'study'\nversion = '1'\ndependencies = ['a @ git+https://x/a', 'w @ git+https://x/w ; os_name == \"nt\"']\n" +
		"[project.optional-dependencies]\nall = ['Study[all, B]']\nb = ['b @ git+https://x/b']\nc = ['c @ git+https://x/c']"
	for _, c := range []struct{ lines, file, text, want string }{
		{"-e .", "pyproject.toml", table, "a w?"},
		{"-e .[all]", "pyproject.toml", table, "a b w?"},
		{"-e .\nstudy[c]", "pyproject.toml", table, "a c w?"},
		{"-e .", "pyproject.toml", table + "\n[tool.setuptools]\nlicense-files = ['requirements.txt']", "a w?"},
		{"-e .", "setup.py", "setup(extras_require={'b': ['b @ git+https://x/b']})", "b?"},
		{"-e .", "setup.py", "setup(install_requires=read('requirements'))", "docs?"},
	} {
		var got []string
		for _, b := range readSent(t, "r.txt", map[string]string{"r.txt": c.lines, c.file: c.text, "docs/requirements.txt": "git+https://x/docs"}).ListBranches() {
			got = append(got, strings.TrimPrefix(b.URL, "https://x/")+map[bool]string{false: "?"}[b.IsNeeded])
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%q with %q: %q", c.lines, c.text, got)
		}
	}
}

func TestALockTakesExtrasAndGroups(t *testing.T) {
	root := writeProject(t, map[string]string{
		"pyproject.toml": ownProject + "[dependency-groups]\nlint = []", "uv.lock": "version = 1\n[[package]]\nname = 'numpy'",
	})
	read := func(choices string) (*Spec, error) {
		return Read(filepath.Join(root, "uv.lock")+choices, root, func(name string, _ int64) ([]byte, error) { return os.ReadFile(name) })
	}

	plain, err := read("")
	if err != nil || !strings.Contains(strings.Join(plain.Warnings, ""), `--packages "uv.lock[all]"`) {
		t.Fatal(plain, err)
	}
	chosen, err := read("[lint, Plots]")
	if err != nil || !strings.HasSuffix(strings.Join(chosen.Command("img", false), " "), "uv --extra=plots --group=lint") || chosen.Key(nil) == plain.Key(nil) {
		t.Error(chosen, err)
	}
	if _, isUpdate := plain.Outline(nil).CountChanges(chosen.Outline(nil)); isUpdate {
		t.Error("other extras, which may choose another index, are an update")
	}
	if _, err := read("[train]"); err == nil || !strings.Contains(err.Error(), "it has all, plots, lint") {
		t.Error(err)
	}
}
