//go:build training

package training

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ddocker/test/lab"
	"ddocker/test/require"
)

// workshop is a lab in which a user installs made-up packages with the real installers.
type workshop struct {
	*lab.Lab
	*index
	user  *lab.Laptop
	flags string // that name the index
}

// project is a directory of the workshop's user.
type project struct {
	*workshop
	t   *testing.T
	dir string
}

// An environment has what its installer would make, whether it was installed or updated.
func TestEnvironments(t *testing.T) {
	tools, _ := findTools(t)
	w := &workshop{Lab: lab.StartForTest(t, 2, "h2=installed")}
	w.Host(1).GPUs(t, "gpu")
	w.Host(2).GPUs(t, "cuda 11.4", "gpu")
	w.Cluster(t)
	admin := w.Host(1)
	w.user = w.Recommended(t, lab.Extras{}).NewUser(t, admin, "alice")
	w.index = serveIndex(t, admin, tools, func(x *index) { x.addMadeUp(t, tools) })
	w.flags = fmt.Sprintf("-e PIP_INDEX_URL=%s/simple -e PIP_TRUSTED_HOST=%s -e UV_DEFAULT_INDEX=%[1]s/simple ", w.url, w.host)

	// The image has releases of lib and beta, as those for machine learning have of many libraries.
	addInstallers(t, admin, tools)
	git, err := exec.LookPath("git")
	require.NoError(t, err)
	admin.DDocker(t, "run", "--name", "adding", "uv:1", "pip", "install", "--break-system-packages", "-i", w.url+"/simple", "--trusted-host", w.host, "lib==1.0", "beta")
	admin.DDocker(t, "cp", git, "adding:/usr/bin/")
	admin.DDocker(t, "commit", "adding", "full:1")
	admin.DDocker(t, "image", "share", "full:1")

	for name, test := range map[string]func(project){
		"builds": checkBuilds, "extensions": checkExtensions, "refusals": checkRefusals, "branches": checkBranches, "drivers": checkDrivers,
		"rules": checkUpdateRules, "fit": checkFit, "strays": checkStrays,
	} {
		t.Run(name, func(t *testing.T) { test(w.newProject(t)) })
	}
	for _, seed := range listSeeds(t, 6) {
		t.Run(fmt.Sprint("imports/", seed), func(t *testing.T) { compareWithPlain(w.newProject(t), seed) })
	}
	for _, installer := range []string{"pip", "uv", "micromamba", "mamba", "conda"} {
		for _, seed := range listSeeds(t, 1) {
			t.Run(fmt.Sprint("updates/", installer, "/", seed), func(t *testing.T) { compareWithNew(w.newProject(t), installer, seed) })
		}
	}
}

// listSeeds returns the first seeds, of which DDOCKER_PACKAGE_SEEDS can ask for more.
func listSeeds(t *testing.T, usual int) (seeds []uint64) {
	count, err := strconv.Atoi(cmp.Or(os.Getenv("DDOCKER_PACKAGE_SEEDS"), strconv.Itoa(usual)))
	require.NoError(t, err)
	for seed := range count {
		seeds = append(seeds, uint64(seed))
	}
	return seeds
}

func (w *workshop) newProject(t *testing.T) project {
	p := project{w, t, filepath.Join(w.user.Home, strings.ReplaceAll(t.Name(), "/", "-"))}
	w.user.Want(t, "mkdir "+p.dir, "")
	return p
}

// write takes pairs of a path and its text.
func (p project) write(pairs ...string) {
	p.t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		file := filepath.Join(p.dir, pair[0])
		require.NoError(p.t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(p.t, os.WriteFile(file, []byte(pair[1]), 0o644))
	}
}

// want runs a script in the project, and returns its output, which must contain the pattern.
func (p project) want(script, pattern string) string {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), examplePatience)
	defer cancel()

	said, err := p.user.Command(ctx, "cd "+p.dir+"\n"+script).CombinedOutput()
	if err != nil || !regexp.MustCompile(pattern).Match(said) {
		p.t.Fatalf("%s\n%v; want %q, got:\n%s", script, err, pattern, said)
	}
	return string(said)
}

// submit returns the start of a command line.
func (p project) submit(file string) string {
	return "ddocker submit --follow --packages '" + file + "' " + p.flags
}

// makeWheel is a backend that needs no other package. It notes the value of an expression in its package.
const makeWheel = `import os, zipfile
def build_wheel(to, config_settings=None, metadata_directory=None):
    with zipfile.ZipFile(to + "/%[1]s-1.0-%[2]s.whl", "w") as z:
        z.writestr("%[1]s.py", "value = %%r" %% (%[3]s,))
        z.writestr("%[1]s-1.0.dist-info/METADATA", "Metadata-Version: 2.1\nName: %[1]s\nVersion: 1.0\n")
        z.writestr("%[1]s-1.0.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: %[2]s\n")
        z.writestr("%[1]s-1.0.dist-info/RECORD", "")
    return "%[1]s-1.0-%[2]s.whl"
`

const ownBackend = "[build-system]\nrequires = [%s]\nbuild-backend = 'backend'\nbackend-path = ['.']\n"

// addMadeUp adds the packages of [TestEnvironments], and the real setuptools.
func (x *index) addMadeUp(t *testing.T, tools string) {
	site, files := os.DirFS(tools+"/installers/lib/python3.12/site-packages"), map[string][]byte{}
	require.NoError(t, fs.WalkDir(site, ".", func(name string, entry fs.DirEntry, err error) error {
		top, _, _ := strings.Cut(name, "/")
		switch {
		case err != nil || entry.IsDir() || strings.HasSuffix(name, ".pyc"):
		case top == "setuptools", strings.Contains(top, "distutils"):
			files[name], err = fs.ReadFile(site, name)
		case strings.HasPrefix(top, "setuptools-") && entry.Name() == "entry_points.txt":
			files["setuptools-99.dist-info/entry_points.txt"], err = fs.ReadFile(site, name)
		}
		return err
	}))
	x.addWheel("setuptools", "99", "", files)

	for _, w := range [][3]string{{"lib", "1.0"}, {"lib", "2.0"}, {"addon", "1.0", "lib"}, {"strict", "1.0", "lib>=2"}} {
		x.addWheel(w[0], w[1], w[2], map[string][]byte{w[0] + "/__init__.py": fmt.Appendf(nil, "__version__ = %q\n", w[1])})
	}
	for _, w := range [][2]string{{"left", "1"}, {"left", "2"}, {"right", "1"}} {
		x.addWheel(w[0], w[1], "", map[string][]byte{"shared" + w[1] + ".py": []byte("# of " + w[0])})
	}
	x.addWheel("ballast", "1", "", map[string][]byte{"ballast.bin": make([]byte, 1<<20)})
	x.addSource("isolated", "'lib>=2'", "py3-none-any", `(__import__("lib").__version__, os.getenv("WITH_OPS"), os.getenv("FORCE_" + "CUDA"))`)
	x.addSource("fitted", "", "py3-none-linux_x86_64", "1")

	// From one version to the next, a file becomes a directory or the reverse. The last version needs no other package.
	for i := range editedPackages {
		for version := 1; version <= 3; version++ {
			name, v := fmt.Sprint("p", i), fmt.Sprint(version)
			files := map[string][]byte{name + "/__init__.py": []byte("v = " + v), name + "/only" + v + "/a.py": nil, name + "/same.py": nil}
			files[name+[]string{"/data/inner", "/data"}[version%2]] = []byte(v)
			needs := ""
			if version < 3 {
				needs = "d" + name + "==" + v
				x.addWheel("d"+name, v, "", map[string][]byte{"d" + name + ".py": []byte("v = " + v)})
				x.addCondaPackage(t, "d"+name, v, "0", "", map[string][]byte{"d" + name: []byte(v)})
			}
			x.addCondaPackage(t, name, v, "0", strings.Replace(needs, "==", " ", 1), files)
			x.addWheel(name, v, needs, files)
		}
	}
	x.addCondaPackage(t, "torchy", "1", "cpu_0", "", map[string][]byte{"build": []byte("for the CPU")})
	x.addCondaPackage(t, "torchy", "1", "cuda_100", "__cuda >=12", map[string][]byte{"build": []byte("for CUDA")})
	x.addCondaPackage(t, "arrowy", "1", "0_cpu", "", map[string][]byte{"arrow": nil})
}

func packTar(files map[string][]byte) []byte {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive) // writing to a buffer cannot fail
	for _, name := range slices.Sorted(maps.Keys(files)) {
		_ = w.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(files[name]))})
		_, _ = w.Write(files[name])
	}
	_ = w.Close()
	return archive.Bytes()
}

func (x *index) addSource(name, needs, tag, expression string) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed) // writing to a buffer cannot fail
	_, _ = w.Write(packTar(map[string][]byte{
		name + "-1.0/pyproject.toml": fmt.Appendf(nil, ownBackend, needs), name + "-1.0/backend.py": fmt.Appendf(nil, makeWheel, name, tag, expression),
	}))
	_ = w.Close()

	file, page := name+"-1.0.tar.gz", "/simple/"+name+"/"
	x.files[page+file], x.files[page] = packed.Bytes(), fmt.Appendf(nil, "<a href=%q>%[1]s</a>\n", file)
}

// addCondaPackage adds a package whose files go below "share".
func (x *index) addCondaPackage(t *testing.T, name, version, build, need string, shared map[string][]byte) {
	number, _ := strconv.Atoi(build[strings.LastIndex(build, "_")+1:]) // any other build has the number 0
	record := map[string]any{"name": name, "version": version, "build": build, "build_number": number, "subdir": "linux-64", "depends": []string{}}
	if need != "" {
		record["depends"] = []string{need}
	}

	files := map[string][]byte{}
	for file, content := range shared {
		files["share/"+file] = content
		files["info/files"] = fmt.Appendln(files["info/files"], "share/"+file)
	}
	files["info/index.json"], _ = json.Marshal(record) // cannot fail: it has only strings and numbers
	compress := exec.Command("python3", "-c", "import bz2, sys; sys.stdout.buffer.write(bz2.compress(sys.stdin.buffer.read()))")
	compress.Stdin = bytes.NewReader(packTar(files))
	packed, err := compress.Output()
	require.NoError(t, err)

	const dir = "/conda/linux-64/"
	var listed map[string]map[string]any
	require.NoError(t, json.Unmarshal(x.files[dir+"repodata.json"], &listed))
	file := name + "-" + version + "-" + build + ".tar.bz2"
	record["size"], record["sha256"] = len(packed), fmt.Sprintf("%x", sha256.Sum256(packed))
	listed["packages"][file], x.files[dir+file] = record, packed
	x.files[dir+"repodata.json"], _ = json.Marshal(listed) // likewise
}

// probe prints what Python imports. It lies in a directory of its own, so that it finds nothing beside itself.
const probe = `import importlib, importlib.metadata as m
found = []
for name in ["lib", "addon", "alpha", "beta", "gamma"]:
    try:
        found.append("%s %s %s" % (name, importlib.import_module(name).__version__, m.version(name)))
    except ImportError:
        found.append("no " + name)
print("imports:", found, [point.value for point in m.entry_points(group="study.plugins")])
`

// compareWithPlain draws a project with a fork of lib, and installs it both with --packages and into a plain virtual environment.
func compareWithPlain(p project, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	pick := func(among ...string) string { return among[random.IntN(len(among))] }
	dir, layout, version, alpha := pick(".", "python", "third_party/fork"), pick("src", ".", "code"), pick("1.0", "1.5"), pick("alpha==1.0", "alpha")
	extra, isLocked := pick("", "[more]"), seed%3 == 2

	// Every form is drawn in turn. A lock needs a project's table at the top.
	table := "[build-system]\nrequires = ['setuptools']\nbuild-backend = 'setuptools.build_meta'\n[project]\nname = 'lib'\n%s\ndependencies = ['" + alpha + "']\n" +
		"[project.optional-dependencies]\nmore = ['gamma']\n[project.scripts]\nfit = 'lib:fit'\n[project.entry-points.'study.plugins']\na = 'lib:fit'\n"
	if layout == "code" {
		table += "[tool.setuptools.packages.find]\nwhere = ['code']\n"
	}
	switch form := (seed + seed/3) % 4; {
	case form == 0:
		p.write(dir+"/pyproject.toml", fmt.Sprintf(table, "version = '"+version+"'"))
	case form == 1 || isLocked && dir == ".":
		p.write(dir+"/pyproject.toml", fmt.Sprintf(table, "dynamic = ['version']")+"[tool.setuptools.dynamic]\nversion = {attr = 'lib.release'}\n")
	case form == 2:
		p.write(dir+"/setup.py", fmt.Sprintf("import setuptools\nsetuptools.setup(name='lib', version=%q, packages=['lib'], package_dir={'': %q}, install_requires=[%q], "+
			"extras_require={'more': ['gamma']}, entry_points={'console_scripts': ['fit=lib:fit']})", version, layout, alpha))
	default:
		p.write(dir+"/setup.py", "import setuptools\nsetuptools.setup()", dir+"/setup.cfg", fmt.Sprintf("[metadata]\nname = lib\nversion = %s\n"+
			"[options]\npackages = lib\npackage_dir =\n  = %s\ninstall_requires = %s\n[options.extras_require]\nmore = gamma\n"+
			"[options.entry_points]\nconsole_scripts =\n  fit = lib:fit\n", version, layout, alpha))
	}
	p.write("tools/probe.py", probe, filepath.Join(dir, layout, "lib/__init__.py"),
		fmt.Sprintf("__version__ = 'fork'\nrelease = %q\ndef fit(): print('imports:', __version__)", version))
	if layout != "." || dir != "." {
		p.write(dir+"/beta.py", "__version__ = 'stray'") // the installed beta comes first
	}

	plainly := "ddocker run --rm -v $PWD:/original:ro " + p.flags + "uv:1 sh -ec 'cp -r /original /tmp/copy; cd /tmp/copy; "
	file, install := "requirements.txt", "python -m venv --without-pip /tmp/v; pip --python /tmp/v/bin/python install -r requirements.txt"
	lines := []string{pick("-e ", "--editable=") + pick("", "./") + dir + extra, pick("addon", "addon==1.0", "")}
	random.Shuffle(len(lines), func(i, j int) { lines[i], lines[j] = lines[j], lines[i] })
	p.write(file, strings.Join(lines, "\n"))
	if isLocked {
		file, install = "uv.lock", "UV_PROJECT_ENVIRONMENT=/tmp/v uv sync --no-cache"
		if dir != "." {
			p.write("pyproject.toml", "[project]\nname = 'study'\nversion = '1'\ndependencies = ['addon', 'lib"+extra+"']\n"+
				"[tool.uv.sources]\nlib = {path = '"+dir+"', editable = true}\n")
		} else if extra != "" {
			file, install = file+extra, install+" --extra more"
		}
		p.want("ddocker run --rm -v $PWD:/original "+p.flags+"uv:1 sh -ec 'cp -r /original /tmp/copy; cd /tmp/copy; uv lock --no-cache; cp uv.lock /original'", "")
	}

	listImports := func(said string) []string {
		return slices.DeleteFunc(strings.Split(said, "\n"), func(line string) bool { return !strings.HasPrefix(line, "imports:") })
	}
	want := listImports(p.want(plainly+install+"; /tmp/v/bin/python tools/probe.py; /tmp/v/bin/fit'", "lib fork "+version))
	want = slices.Insert(want, 0, want[0], want[0])

	name := fmt.Sprint("imports", seed)
	said := p.want(p.submit(file)+"--name "+name+" full:1 sh -ec 'python tools/probe.py; /usr/bin/python3 tools/probe.py; uv run --no-cache tools/probe.py; fit'", "")
	if got := listImports(said); !slices.Equal(got, want) {
		p.t.Errorf("want %q, got:\n%s", want, said)
	}
	p.want("ddocker jobs inspect -f 'recorded {{.Packages.lib}}' "+name, "recorded "+version+"\n")
}

func checkBuilds(p project) {
	p.write("requirements.txt", "isolated")
	for _, c := range []struct {
		flags, want string
		installs    bool
	}{
		{"-e LR=1", `'2.0', None, None`, true},
		{"-e LR=2", `'2.0', None, None`, false},
		{"-e LR=2 -e WITH_OPS=1 -e FORCE_CUDA=1", `'2.0', '1', '1'`, true},
		{"-e LR=3 -e WITH_OPS=0 -e FORCE_CUDA=1", `'2.0', '0', '1'`, true},
		{"-e WITH_OPS=1 -e FORCE_CUDA=1", `'2.0', '1', '1'`, false},
		{"-e PIP_NO_BUILD_ISOLATION=0", `'1.0', None, None`, true},
	} {
		if said := p.want(p.submit("requirements.txt")+c.flags+" full:1 python -c 'import isolated; print(isolated.value)'", c.want); strings.Contains(said, "Saved") != c.installs {
			p.t.Errorf("with %s:\n%s", c.flags, said)
		}
	}

	// Another machine of the user's knows nothing of the variables that the build has read.
	p.want("rm -r ~/.ddocker/environments; "+p.submit("requirements.txt")+"--dry-run -e WITH_OPS=1 full:1 true", "would be installed")
}

// checkExtensions has no compiler, so its build takes a compiled module of Python's.
func checkExtensions(p project) {
	p.write("requirements.txt", "./ops", "ops/fast/__init__.py", "word = 'first'", "ops/kernel.c", "", "ops/setup.py", `import _bz2, os, shutil, setuptools
from setuptools.command.build_ext import build_ext
class Copy(build_ext):
    def build_extension(self, e):
        os.makedirs(os.path.dirname(self.get_ext_fullpath(e.name)), exist_ok=True)
        shutil.copy(_bz2.__file__, self.get_ext_fullpath(e.name))
setuptools.setup(name="fast", version="1", packages=["fast"], ext_modules=[setuptools.Extension("fast._bz2", ["kernel.c"])], cmdclass={"build_ext": Copy})`)
	run := p.submit("requirements.txt") + "full:1 /usr/bin/python3 -c 'import fast._bz2; print(fast.word, fast._bz2.BZ2Compressor)'"

	p.want(run, "first <class")
	p.write("ops/fast/__init__.py", "word = 'second'")
	if said := p.want(run, "second <class"); strings.Contains(said, "Saved") {
		p.t.Error(said)
	}
	p.write("ops/kernel.c", "// edited", "ops/pyproject.toml", "[build-system]\nrequires = ['setuptools']")
	p.want(run, "Saved(?s:.*)second <class")
}

// checkFit has a build that imports lib, of which the image has 1.0, and notes its version in an extension.
func checkFit(p project) {
	const setup = `import lib, setuptools
open("fast/_c.so", "w").write("PyInit beside " + lib.__version__)
setuptools.setup(name="fast", version="1", packages=["fast"], install_requires=[%s])`
	const show = ` python -c 'import importlib.util as u; print(open(u.find_spec("fast._c").origin).read())'`
	p.write("fast/__init__.py", "")

	// The image lacks lib, the project's dependency replaces it, and an update does.
	for _, c := range []struct{ image, line, needs, want string }{
		{"python:3", "lib==1.0", "", "beside 1.0"},
		{"full:1", "", "'lib>=2'", "beside 2.0"},
		{"python:3", "lib==2.0", "", "installed lib-2.0(?s:.*)beside 2.0"},
	} {
		p.write("requirements.txt", "-e .\nballast\nsetuptools\n"+c.line, "setup.py", fmt.Sprintf(setup, c.needs))
		p.want(p.submit("requirements.txt")+c.image+show, c.want)
	}
}

// checkStrays has modules with the names of other packages, and an extra that is not installed.
func checkStrays(p project) {
	const table = "[project]\nname = 'study'\nversion = '1'\n[project.optional-dependencies]\nmore = ['x @ git+%s/none']\n"
	p.write("requirements.txt", "-e .\ngamma", "src/study/__init__.py", "", "src/lib/__init__.py", "", "src/gamma.py", "")
	for _, settings := range []string{"", "[tool.setuptools.packages.find]\nwhere = ['src']"} {
		p.write("pyproject.toml", fmt.Sprintf(table, p.url)+settings)
		p.want(p.submit("requirements.txt")+"full:1 python -c 'import study, lib, gamma; print(lib.__file__, gamma.__file__)'", "/usr/\\S+ /opt/env/")
	}
	p.want(p.submit("requirements.txt")+"python:3 true", "Saved")
}

func checkRefusals(p project) {
	run := "! " + p.submit("requirements.txt") + "python:3 true"
	p.write("requirements.txt", "-e .\nstrict", "src/lib/__init__.py", "", "pyproject.toml", "[project]\nname = 'lib'\nversion = '1.5'")
	p.want(run, "conflicting dependencies")

	p.write("requirements.txt", "-e .\naddon", "lib/__init__.py", "", "pyproject.toml", "[project]\nname = 'renamed'\nversion = '1.5'\n[tool.setuptools]\npackages = ['lib']")
	p.want(run, "would import lib from /opt/env/")

	p.write("requirements.txt", "git+"+p.url+"/none@main")
	p.want(run, "no git(?s:.*)FROM python:3\n +RUN apt-get")
}

// checkBranches has a fork with the version of the image's release, which pip would take for the same.
func checkBranches(p project) {
	repository := p.t.TempDir()
	listener := p.Host(1).Listen(p.t, p.host+":0")
	p.t.Cleanup(func() { listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			daemon := exec.Command("git", "daemon", "--inetd", "--export-all", "--base-path="+repository)
			daemon.Stdout = conn
			in, _ := daemon.StdinPipe() // the client reports any failure
			go func() { _, _ = io.Copy(in, conn); in.Close() }()
			go func() { _ = daemon.Run(); conn.Close() }()
		}
	}()

	push := func(word string) (commit string) {
		shell := exec.Command("sh", "-ec", `git init -q -b main lib; cd lib; printf %s "$0" >pyproject.toml; printf %s "$1" >backend.py
			mkdir -p plain/lib; echo "value = '$2'" >plain/lib/__init__.py; echo "import setuptools; setuptools.setup(name='lib', version='1.0', packages=['lib'])" >plain/setup.py
			git add .; git -c user.name=a -c user.email=a@example.com commit -qm edit; git rev-parse HEAD`,
			fmt.Sprintf(ownBackend, ""), fmt.Sprintf(makeWheel, "lib", "py3-none-any", strconv.Quote(word)), word)
		shell.Dir = repository
		said, err := shell.Output()
		require.NoError(p.t, err)
		return strings.TrimSpace(string(said))
	}

	p.write("requirements.txt", "lib @ git+git://"+listener.Addr().String()+"/lib@main")
	run := func(name string) string {
		return p.submit("requirements.txt") + "--name " + name + " full:1 python -c 'import lib; print(lib.value)'; ddocker jobs inspect -f '{{.Packages.lib}}' " + name
	}
	var commit string
	for _, word := range []string{"first", "second"} {
		commit = push(word)
		p.want(run(word), word+"\n1.0@"+commit)
	}

	// If the user's machine cannot ask, a container does.
	if said := p.want("mkdir ../broken; ln -s /bin/false ../broken/git; PATH=$PWD/../broken:$PATH; "+run("third"), "second\n1.0@"); strings.Contains(said, "Saved") {
		p.t.Error(said)
	}

	// The same holds for what a project needs, and for a clone, also after an update.
	address := "git+git://" + listener.Addr().String() + "/lib@main"
	p.write("requirements.txt", "-e .", "pyproject.toml", "[project]\nname = 'study'\nversion = '1'\ndependencies = ['lib @ "+address+"']")
	p.want(run("needed"), "second\n1.0@"+commit)
	p.write("requirements.txt", "-e "+address+"#egg=lib&subdirectory=plain")
	p.want(run("cloned"), "second\n1.0@"+commit)
	p.write("requirements.txt", "-e "+address+"#egg=lib&subdirectory=plain\ngamma")
	p.want(run("updated"), "installed.* gamma-1.0.*\nSaved(?s:.*)second\n1.0@"+commit)
}

// checkDrivers has h1 with CUDA 12, and h2 with a driver that is too old for the GPU's build.
func checkDrivers(p project) {
	p.write("environment.yml", "channels: ["+p.url+"/conda, nodefaults]\ndependencies: [torchy, arrowy]")
	run := func(flags string) string {
		return p.submit("environment.yml") + flags + " micromamba:1 cat /opt/env/share/build"
	}

	p.want(run(""), "for the CPU")
	p.want("! "+run("--gpus 1"), "host h2 supports only CUDA 11.4, for which conda has chosen the CPU's build of torchy:")
	p.want(run("--gpus 1 --node h1"), "for CUDA\n?$")
	p.want(run("--gpus 1 -e CONDA_OVERRIDE_CUDA=11.4"), "for the CPU")
}

func checkUpdateRules(p project) {
	edit := func(lines, pattern string) {
		p.t.Helper()
		p.write("requirements.txt", "ballast\n"+strings.ReplaceAll(lines, " ", "\n"))
		p.want(p.submit("requirements.txt")+"full:1 true", pattern)
	}
	const installs = "\\.\nInstalling the packages"

	edit("left==1 lib==2.0 p0==1", "Installing")
	edit("left==1 right lib==2.0 p0==1", "given up: \\w+ shares /opt/env/\\S+/shared1.py with another package"+installs)
	edit("left==2 right lib==2.0 p0==1", "given up: right shares /opt/env/\\S+/shared1.py with another package"+installs)
	edit("left==2 right lib==1.0 p0==1", "given up: the image has lib, too"+installs)
	edit("left==2 right lib==1.0 p0==1 fitted", "1 line has changed(?s:.*)installed fitted-1.0\nSaved")
	edit("left==2 right lib==1.0 p0==2 fitted", "given up: fitted was compiled beside another version of dp0"+installs)
}

// editedPackages is the number of packages p0, p1 and so on.
const editedPackages = 3

// listTree prints the files of an environment, without those in which installers note how they came there.
const listTree = `import hashlib, os, re
for top, dirs, files in os.walk("/opt/env"):
    for path in (os.path.join(top, name) for name in dirs + files):
        if not re.search("__pycache__|/(REQUESTED|uv_cache.json)$", path):
            is_compared = os.path.isfile(path) and not re.search("/conda-meta/|/RECORD$", path)
            print("has", path, oct(os.lstat(path).st_mode), is_compared and hashlib.md5(open(path, "rb").read()).hexdigest())
`

// compareWithNew edits a file of pinned packages at random, and compares the last update with a new installation.
func compareWithNew(p project, installer string, seed uint64) {
	random, pins := rand.New(rand.NewPCG(seed, uint64(len(installer)))), map[string]int{"p0": 1}
	file, image := cmp.Or(map[string]string{"pip": "requirements.txt", "uv": "uv.lock"}[installer], "environment.yml"), installer+":1"
	if installer == "pip" {
		image = "python:3"
	}

	// The variable keeps the seeds from sharing environments.
	run := func(host int, more string) string {
		lines := []string{"ballast"}
		for _, name := range slices.Sorted(maps.Keys(pins)) {
			lines = append(lines, fmt.Sprint(name, "==", pins[name]))
		}
		p.write("tree.py", listTree, "src/study/__init__.py", "", "pyproject.toml", "[project]\nname = 'study'\nversion = '1'\n")
		switch installer {
		case "pip":
			p.write(file, "-e .\n"+strings.Join(lines, "\n"))
		case "uv":
			p.write("pyproject.toml", "[project]\nname = 'study'\nversion = '1'\ndependencies = ['"+strings.Join(lines, "', '")+"']\n[tool.uv]\npackage = true")
			p.want("ddocker run --rm -v $PWD:/project -w /project "+p.flags+"uv:1 uv lock --no-cache", "")
		default:
			channels := p.url + "/conda" + map[bool]string{true: ", nodefaults"}[installer != "conda"]
			p.write(file, "channels: ["+channels+"]\ndependencies: [python=3.12, pip, "+strings.Join(lines[1:], ", ")+", pip: [-e ., ballast]]")
		}
		return p.want(fmt.Sprintf("%s--node h%d -e CONDA_OVERRIDE_CUDA= -e PIP_SEED=%d%s %s python -B tree.py", p.submit(file), host, seed, more, image), "")
	}

	said, isSeen := run(1, ""), map[string]bool{fmt.Sprint(pins): true}
	for step := 0; step < 4; {
		// The first edit makes a directory of a file, and the last ones must be updates.
		before, name, version := maps.Clone(pins), fmt.Sprint("p", random.IntN(editedPackages)), random.IntN(4)
		if step == 0 {
			name, version = "p0", 2
		}
		if pins[name] = version; version == 0 {
			delete(pins, name)
		}
		isUpdate := installer == "uv" || version > 0 && (version < 3 || before[name] == 0)
		if isSeen[fmt.Sprint(pins)] || len(pins) == 0 || !isUpdate && step != 1 {
			pins = before
			continue
		}

		isSeen[fmt.Sprint(pins)] = true
		step++
		if said = run(1+step%2, ""); strings.Contains(said, "Installing the packages") == isUpdate {
			p.t.Fatalf("from %v to %v:\n%s", before, pins, said[:strings.Index(said, "\nhas ")])
		}
	}

	updated, installed := strings.Split(said, "\n"), strings.Split(run(1, "-new"), "\n")
	for kind, lines := range map[string][2][]string{"updated": {updated, installed}, "new": {installed, updated}} {
		for _, line := range lines[0] {
			if strings.HasPrefix(line, "has ") && !slices.Contains(lines[1], line) {
				p.t.Errorf("with %v, only the %s environment %s", pins, kind, line)
			}
		}
	}
	if !strings.Contains(said, "has /opt/env/bin/python") {
		p.t.Error(said)
	}
}
