"""steps.py PREFIX LAYER INSTALLER STEP: the parts of install.sh that need Python."""

import glob
import os
import platform
import re
import subprocess
import sys
from urllib.parse import unquote

from environment import BEFORE, CODE, OPTIONS, PREFIX, SITE
from environment import find_packages, find_visible, list_files, list_needed, list_projects, load_state, normalize, read, save_state, write
from projects import check_projects, find_misfit, install_alone, install_projects, link_pythons, note_clones
from update import begin_update, end_update, list_unasked

# BUILD_FILE matches the paths of the files that say how a package is built, and VARIABLE the names that they may look up.
BUILD_FILE = re.compile(r"/(setup\w*\.py|\w*(build|backend)\w*\.py|\w*(builder|backend|build_tools|setup_helpers)/\w+\.py|"
                        r"build\.rs|meson\.build|CMakeLists\.txt|[\w-]+\.cmake|Makefile)$")
VARIABLE = re.compile(r"""(?:["']|ENV\{|\$\()([A-Z][A-Z0-9_]+)["'})]|(?:environ|getenv)(?:\.get)?[(\[]\s*["'](\w+)["']""")


def run_pip(lines, *flags):
    """Reports whether pip has installed the lines. The sources stay for list_builds."""
    write("requirements.txt", "\n".join(lines) + "\n")
    return subprocess.call([sys.executable, "-m", "pip", "install", "--no-clean", *flags, "-r", "requirements.txt"]) == 0


def install_requirements():
    lines = read("requirements.txt").splitlines()
    write("options.txt", "".join(line + "\n" for line in lines if re.match(r"-[if]|--(?!editable|require|constraint)", line)) + "\n")

    # Until a project is built, pip fails for a package that needs it and finds it in no index.
    install_lines(lines, install_projects(prepare=lambda: run_pip(lines) or run_pip(lines, "--no-deps")))

    misfit = find_misfit()
    if misfit:
        print(misfit + ", so it is built again.", flush=True)
        install_lines(lines, install_projects())
        if find_misfit():
            sys.exit(find_misfit() + ": pin that package in the file.")


def install_lines(lines, own):
    # A file with hashes is complete, and pip takes no line without them.
    if not run_pip(lines if any("--hash" in line for line in lines) else lines + own):
        sys.exit(1)
    note_clones()

    # For a URL, pip is content with the image's or conda's release if that has the same version.
    origins = [package.origin.get("url", "") for package in find_packages([SITE]).values()]
    named = {f"{need.name} @ {need.url}" for need in list_needed() if need.url}
    missed = []
    for line in sorted(named) + [line for line in lines if not re.match(r"[\w.-]+\s*(\[.*?\])?\s*@", line)]:
        path = re.match(r"(?!-)[^/;]*(?://[^/]*)?(/[^@#?;\[\s]+)", os.path.expandvars(OPTIONS.sub("", line)))
        if path and not any(unquote(path.group(1)) in unquote(origin) for origin in origins):
            missed.append(line)
    write("missed.txt", "\n".join(missed))
    if missed and not install_alone("-r", "missed.txt"):
        sys.exit(1)


def list_builds():
    """Returns the variables that the builds from source name, and the packages that they have fitted to the others."""
    patterns = ["tmp/pip-install-*/*", "tmp/pip-req-build-*", "cache/git-*/checkouts/*/*", "cache/sdists-*", PREFIX + "/src/*"]
    sources = [path for pattern in patterns for top in glob.glob(pattern) if os.path.isdir(top) for path in list_files(top)]
    files = [path for path in sources if BUILD_FILE.search(path)]

    # The user's own programs also have such names, and read what changes from run to run.
    for project in list_projects().values():
        files += [CODE + "/" + name for name in project.get("BuildFiles", [])]
    names = {first or second for file in files for first, second in VARIABLE.findall(read(file))}

    settings = " ".join(os.environ) + read("pyproject.toml") + read("uv.toml")
    sees_others = re.search("(?i)no.build.isolation|extra-build-dependencies", settings)
    wheels = glob.glob("tmp/pip-ephem-wheel-cache-*/**/*.whl", recursive=True) + [p for p in sources if p.startswith("cache/") and p.endswith(".whl")]
    return names, {normalize(os.path.basename(w).partition("-")[0]) for w in wheels if sees_others or not w.endswith("-none-any.whl")}


def find_cloned(package):
    """Returns the commit of a package that pip has cloned for "-e git+URL"."""
    clone = re.search(PREFIX + "/src/[^/]+", package.origin.get("url", ""))
    return clone and read(clone.group() + "/.ddocker-commit").strip()


def finish():
    """Checks the environment, and reports what it has."""
    link_pythons()
    check_projects()

    state, (variables, compiled), visible = load_state(), list_builds(), find_visible()
    own = {project.get("package") for project in state["projects"].values()}
    state["compiled"] = sorted(compiled.union(state["compiled"]).intersection(visible) - own)
    state["unasked"] = sorted(list_unasked())
    save_state(state)

    print("python==" + platform.python_version())
    for name, package in visible.items():
        commit = package.origin.get("vcs_info", {}).get("commit_id") or find_cloned(package)
        print(f"{name}=={package.version}" + (f"@{commit}" if commit else ""))
    for name in sorted(variables):
        print("reads", name)
    if not os.path.exists(BEFORE):
        print("size", sum(facts[1] for facts in list_files(PREFIX).values()))


STEPS = [link_pythons, install_projects, install_requirements, finish, begin_update, end_update]
{step.__name__: step for step in STEPS}[sys.argv[4]]()
