package packages

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
	"pgregory.net/rapid"
)

const ownProject = `[project]
name = "My_Study"
dependencies = ["numpy>=2"]
[project.optional-dependencies]
plots = ["matplotlib"]
all = ["my-study[plots,all]", "tqdm"]
`

// writeProject returns a new directory with the files. ROOT in a file stands for that directory.
func writeProject(t *testing.T, files map[string]string) string {
	t.Helper()
	root := filepath.Join(t.TempDir(), "study")
	for name, text := range files {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(text, "ROOT", root)), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func read(t *testing.T, file string, files map[string]string) (*Spec, error) {
	t.Helper()
	root := writeProject(t, files)
	return Read(filepath.Join(root, file), root, func(name string, _ int64) ([]byte, error) { return os.ReadFile(name) })
}

func mustRead(t *testing.T, file string, files map[string]string) *Spec {
	t.Helper()
	spec, err := read(t, file, files)
	if err != nil {
		t.Fatal(err)
	}
	return spec
}

func TestRequirementsBecomeWhatPipCanInstallAnywhere(t *testing.T) {
	for _, c := range []struct{ typed, want, projects, warning string }{
		{typed: "a==1  # why\n\n# b\nc[x] >= 2 ; os_name == 'posix'", want: "a==1\nc[x] >= 2 ; os_name == 'posix'"},
		{typed: "a==1 \\\n  --hash=sha256:00\n-e .", want: "a==1   --hash=sha256:00", projects: "."},
		{typed: "-r more\\a.txt\n--requirement=more/a.txt", want: "a\nb"},
		{typed: "-c more/b.txt\nz", want: "z\n-c /.ddocker-packages/constraints.txt"},
		{typed: "-i https://${TOKEN}@example.com/simple\n-f /in/the/image", want: "-i https://${TOKEN}@example.com/simple\n-f /in/the/image"},
		{typed: "a @ git+https://example.com/a.git@1#subdirectory=x\ngit+https://example.com/b", want: "a @ git+https://example.com/a.git@1#subdirectory=x\ngit+https://example.com/b"},
		{typed: "/in/the/image/a-1-py3-none-any.whl", want: "/in/the/image/a-1-py3-none-any.whl"},

		// The user's own project.
		{typed: "-e .", projects: "."},
		{typed: ".[all]", projects: ".[all]"},
		{typed: "-e file:.", projects: "."},
		{typed: "-e ./plugin\n-e .", projects: "plugin ."},
		{typed: "-e ./lib\nlib[x]>=1", want: "lib[x]>=1", projects: "lib"},
		{typed: "-e lib\n-e \"plugin[all]\"", projects: "lib plugin[all]"},
		{typed: "-e .[plots] --config-settings editable_mode=compat -C a=b", projects: ".[plots] a=b"},
		{typed: "./lib ; os_name == 'nt'", projects: "lib os_name == 'nt'"},

		// What pip freeze prints.
		{typed: "# Editable install with no version control\n-e ROOT", projects: "."},
		{typed: `-e c:\users\ann\study`, projects: "."},
		{typed: "my-study @ file:///C:/Users/ann/work", projects: "."},
		{typed: "-e git+ssh://git@example.com/ann/s.git@12ab#egg=my_study", projects: "."},
		{typed: "-e git+https://example.com/bob/t.git@12ab#egg=tool", want: "-e git+https://example.com/bob/t.git@12ab#egg=tool"},
		{typed: "my-study==0.1", projects: ".", warning: "is taken to be the project"},
		{typed: "-e git+https://example.com/study#egg=study", want: "-e git+https://example.com/study#egg=study"}, // only the directory has that name
		{typed: "jax[cuda] -f https://example.com/jax.html", want: "jax[cuda] -f https://example.com/jax.html"},
		{typed: "idna @ file:///croot/idna_1714398848350/work", want: "idna", warning: "any version is taken of idna"},
		{typed: "numpy @ file:///C:/b/abs_x/croot/numpy_1708638617955/work/dist/numpy-1.26.4-cp312-cp312-win_amd64.whl#sha256=00", want: "numpy==1.26.4"},
		{typed: "pywin32==306\npkg_resources==0.0.0\npywin32; os_name == 'nt'", want: "pywin32; os_name == 'nt'", warning: "not for Linux: pywin32, pkg_resources"},
	} {
		spec := mustRead(t, "r.txt", map[string]string{
			"r.txt": c.typed, "pyproject.toml": ownProject, "lib/setup.py": "",
			"plugin/pyproject.toml": "[project]\nname = 'plugin'\ndependencies = ['my.study>=1', 'scipy']",
			"more/a.txt":            "a\n-r b.txt\n-r ../r.txt", "more/b.txt": "b",
		})

		var projects []string
		for _, p := range spec.Projects {
			words := append([]string{p.Dir + strings.TrimSuffix(fmt.Sprint(p.Extras), "[]")}, p.Settings...)
			projects = append(projects, strings.TrimSpace(strings.Join(words, " ")+" "+p.Marker))
		}
		warnings := strings.Join(spec.Warnings, "\n")
		if spec.Files[requirementsFile] != c.want+"\n" || strings.Join(projects, " ") != c.projects {
			t.Errorf("%q gives %q and the projects %q", c.typed, spec.Files[requirementsFile], projects)
		}
		if !strings.Contains(warnings, c.warning) || (warnings == "") != (c.warning == "") {
			t.Errorf("%q gives the warnings %q", c.typed, warnings)
		}
	}
}

func TestRefusalsNameTheCauseAndNoPassword(t *testing.T) {
	for _, c := range []struct{ file, text, want string }{
		{"r.txt", "a\n-r none.txt", "line 2: cannot read"},
		{"r.txt", "-e ..", "no directory of the code"},
		{"r.txt", "./a-1-py3-none-any.whl", "Dockerfile"},
		{"r.txt", "-f ./wheels", "on this machine only"},
		{"r.txt", "private @ file:///C:/Users/ann/private", "no directory of the code"}, // an index may have a stranger's package of that name
		{"r.txt", "a @ git+ssh://ann:hunter2@example.com/a", "no keys for ssh"},
		{"r.txt", "-e git+git@example.com:a/b#egg=b", "no keys for ssh"},
		{"r.txt", "numpy=1.26=py312_0", "conda env export"},
		{"r.txt", "Package Version\n------- -------\nnumpy 1.26", "NAME==VERSION"},
		{"r.txt", "caf\xe9==1", "save the file as UTF-8"},
		{"poetry.lock", "", "poetry export"},
		{"Pyproject.toml", "", "uv lock"},
		{"uv.lock", "a==1", "no lock file of uv"},
		{"uv.lock", "version = 1", "needs the project's pyproject.toml"},
		{"e.yml", "name: x", `no list "dependencies"`},
		{"e.yml", "dependencies:\n\t- a", "line 2"},
		{"e.yml", "channels: [./local]\ndependencies: [a]", "on this machine only"},
		{"e.yml", "dependencies:\n- pip: a", "needs a list"},
	} {
		_, err := read(t, c.file, map[string]string{c.file: c.text})
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s with %q: %v", c.file, c.text, err)
		}
	}
}

func TestFilesAsWindowsSavesThemGiveTheSameEnvironment(t *testing.T) {
	utf16 := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder()
	for file, text := range map[string]string{
		"requirements.txt": "a==1 \\\n --hash=sha256:00\nb\n",
		"uv.lock":          "version = 1\n[[package]]\nname = \"numpy\"\n",
		"environment.yml":  "dependencies:\n  - a=1\n  - pip:\n    - b\n",
	} {
		want := mustRead(t, file, map[string]string{file: text, "pyproject.toml": ownProject}).Digest()

		for _, save := range []func(string) string{
			func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
			func(s string) string { return "\ufeff" + s },
			func(s string) string { saved, _ := utf16.String(s); return saved },
		} {
			name := strings.ToUpper(file)
			if got := mustRead(t, name, map[string]string{name: save(text), "pyproject.toml": save(ownProject)}).Digest(); got != want {
				t.Errorf("%s as %q has another digest", file, save(text))
			}
		}
	}
}

func TestALockLeavesOutTheUsersOwnPackages(t *testing.T) {
	lock := func(source string) map[string]string {
		return map[string]string{
			"pyproject.toml": ownProject, ".python-version": "3.12\n", "libs/util/pyproject.toml": "",
			"uv.lock": "version = 1\n[[package]]\nname = \"my-study\"\nsource = { editable = \".\" }\n[[package]]\nname = \"util\"\nsource = { " + source + " }\n" +
				"[[package]]\nname = \"numpy\"\nsource = { registry = \"https://example.com/simple\" }\n",
		}
	}

	files := lock(`directory = "libs/util"`)
	spec := mustRead(t, "uv.lock", files)
	if spec.Files[skippedFile] != "--no-install-package=my-study\n--no-install-package=util\n" || spec.Files[".python-version"] == "" {
		t.Errorf("%+v", spec)
	}
	if got := spec.Projects; len(got) != 2 || got[0].Dir != "." || got[1].Dir != "libs/util" {
		t.Error(got)
	}

	files["pyproject.toml"] += "[tool.ruff]\nline-length = 100\n"
	if mustRead(t, "uv.lock", files).Digest() != spec.Digest() {
		t.Error("the settings of a linter change the environment")
	}

	files["pyproject.toml"] = strings.Replace(ownProject, "numpy", "scipy", 1)
	if _, err := read(t, "uv.lock", files); err == nil || !strings.Contains(err.Error(), "lacks scipy") {
		t.Error("a stale lock:", err)
	}

	files["uv.lock"] += "[package.metadata]\nrequires-dist = [{ name = \"numpy\", specifier = \"<3,>=2\" }]\n"
	for asked, isStale := range map[string]bool{"numpy >=2, <3": false, "numpy>=2.0,<3.00": false, "numpy>=2.1": true, "numpy>=20,<3": true} {
		files["pyproject.toml"] = strings.Replace(ownProject, "numpy>=2", asked, 1)
		if _, err := read(t, "uv.lock", files); (err != nil) != isStale {
			t.Error(asked, err)
		}
	}

	for _, source := range []string{`editable = "../util"`, `path = "util.whl"`, `registry = "wheels"`, `git = "ssh://git@example.com/util"`} {
		if _, err := read(t, "uv.lock", lock(source)); err == nil || !strings.Contains(err.Error(), "util") {
			t.Errorf("%s: %v", source, err)
		}
	}
}

func TestAnExportOfCondaOnWindowsKeepsItsVersions(t *testing.T) {
	const export = `name: study
channels: [conda-forge]
dependencies:
  - python=3.10=h1_0
  - numpy>=2
  - ucrt=10.0=h2_0
  - m2w64-gcc-libs=5.3=7
  - pip:
      - -e .
      - pywin32==306
variables:
  THREADS: 4
prefix: C:\Users\ann\envs\study
`
	const want = `channels:
    - conda-forge
dependencies:
    - python=3.10
    - numpy>=2
    - pip
`
	spec := mustRead(t, "environment.yml", map[string]string{"environment.yml": export, "pyproject.toml": ownProject})
	if spec.Files["environment.yml"] != want || spec.Files[requirementsFile] != "\n" || len(spec.Projects) != 1 || !slices.Contains(spec.ListVariables(nil), "THREADS=4") {
		t.Errorf("%+v", spec)
	}

	onLinux := mustRead(t, "e.yaml", map[string]string{"e.yaml": "dependencies: [python=3.10=h1_0]\nprefix: /home/ann/envs/study"})
	if !strings.Contains(onLinux.Files["environment.yml"], "=h1_0") || len(onLinux.Warnings) > 0 {
		t.Errorf("%+v", onLinux)
	}
}

func TestVersionsAreThoseThatPythonImportsAndFitARecord(t *testing.T) {
	if list, isComplete := ListVersions("Py_YAML==6.0\nnoise here\npy-yaml==5.1\ntorch==2.1+cu121\n"); list != "py-yaml==6.0 torch==2.1+cu121" || !isComplete {
		t.Error(list, isComplete)
	}

	var many strings.Builder
	for i := range 10000 {
		fmt.Fprintf(&many, "package%d==1.0\n", i)
	}
	if list, isComplete := ListVersions(many.String()); len(list) > maxVersions || isComplete {
		t.Error(len(list), isComplete)
	}
}

// Pip must get a spec that needs no file of this machine, so reading that spec again changes nothing.
func TestConvertedRequirementsAreFinal(t *testing.T) {
	root := writeProject(t, map[string]string{"pyproject.toml": ownProject})
	convert := func(text string) (*Spec, error) {
		return Read("r.txt", root, func(name string, _ int64) ([]byte, error) {
			if name == "r.txt" {
				return []byte(text), nil
			}
			return os.ReadFile(name)
		})
	}
	word := rapid.SampledFrom([]string{"a", "==1", " ", "\n", "-e ", ".", "[all]", "@", "file:", "//", "https:", "git+", "#egg=", "study", ";", "\\\n", "pywin32", "C:"})

	rapid.Check(t, func(t *rapid.T) {
		first, err := convert(strings.Join(rapid.SliceOf(word).Draw(t, "words"), ""))
		if err != nil {
			return
		}
		if second, err := convert(first.Files[requirementsFile]); err != nil || second.Files[requirementsFile] != first.Files[requirementsFile] {
			t.Fatalf("%q becomes %+v: %v", first.Files[requirementsFile], second, err)
		}
	})
}
