"""Installs the user's own projects as "pip install -e" does, and makes both Pythons import them."""

import glob
import json
import os
import py_compile
import re
import shutil
import subprocess
import sys
import zipfile
from urllib.parse import quote, unquote

from environment import BEFORE, CODE, INSTALLER, OWN_DIR, PREFIX, SITE
from environment import find_packages, find_visible, list_files, list_projects, load_state, normalize, read, save_state, write

# These tell the backends that would ask git for the version.
VERSION_VARIABLES = ["SETUPTOOLS_SCM_PRETEND_VERSION", "PDM_BUILD_SCM_VERSION", "POETRY_DYNAMIC_VERSIONING_BYPASS", "UV_DYNAMIC_VERSIONING_BYPASS"]

# For each project with extensions, this has the packages' versions during its build.
compiled_beside = {}


def install_alone(*arguments, **options):
    """Installs without dependencies, also if that version is there already. It reports whether that has worked."""
    command = [sys.executable, "-m", "pip", "install", "--force-reinstall", "--no-clean", "-r", "options.txt"]
    if INSTALLER == "uv":
        command = ["uv", "pip", "install", "--reinstall", "--no-sources", "--python", sys.executable]
    return subprocess.call(command + ["--no-deps", *arguments], **options) == 0


def make_wheel(table):
    """Returns a wheel with all of a pyproject.toml but the code."""
    lines = ["Metadata-Version: 2.1", "Name: " + table["Name"], "Version: " + table["Version"]]
    lines += ["Requires-Python: " + table["RequiresPython"]] if "RequiresPython" in table else []
    lines += ["Requires-Dist: " + line for line in table.get("Dependencies", [])]
    for extra, needs in table.get("Extras", {}).items():
        lines.append("Provides-Extra: " + normalize(extra))
        for need, _, marker in (line.partition(";") for line in needs or []):
            condition = f"({marker}) and " if marker else ""
            lines.append(f'Requires-Dist: {need} ; {condition}extra == "{normalize(extra)}"')

    groups = dict(table.get("EntryPoints", {}), console_scripts=table.get("Scripts"), gui_scripts=table.get("GUIScripts"))
    points = [f"[{group}]\n" + "".join("%s = %s\n" % point for point in found.items()) for group, found in groups.items() if found]

    name = normalize(table["Name"]).replace("-", "_") + "-" + table["Version"]
    files = {"METADATA": "\n".join(lines) + "\n", "entry_points.txt": "".join(points), "RECORD": ""}
    files["WHEEL"] = "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
    files["RECORD"] = "".join(f"{name}.dist-info/{file},,\n" for file in files)
    with zipfile.ZipFile(name + "-py3-none-any.whl", "w") as wheel:
        for file, text in files.items():
            wheel.writestr(f"{name}.dist-info/{file}", text)
    return os.path.abspath(wheel.filename)


def mark_editable(info, top):
    write(info + "/direct_url.json", json.dumps({"url": "file://" + quote(top), "dir_info": {"editable": True}}))


def find_installed(top):
    """Returns the package that leads to a project's directory, if any."""
    return next((p for p in find_packages([SITE]).values() if unquote(p.origin.get("url", "")).rstrip("/") == "file://" + top), None)


def new_note(top, searched):
    """Returns what ddocker_site gets of a project. Its packages are in "roots" or "modules". Python also looks in "searched"."""
    return {"dir": top, "searched": searched, "roots": [], "modules": {}, "mapped": [], "names": []}


def note_installed(noted):
    """Notes where an editable installation leads, and returns its package."""
    top = noted["dir"]

    # An older pip leaves the package's record beside its code, which each job replaces.
    for link in glob.glob(SITE + "/*.egg-link"):
        root = read(link).partition("\n")[0]
        if (root + "/").startswith(top + "/"):
            info = max(glob.glob(glob.escape(root) + "/*.egg-info"), key=os.path.getmtime)
            mark_editable(shutil.move(info, SITE), top)
            os.remove(link)
            noted["roots"].append(root)

    package = find_installed(top)
    if not package:
        sys.exit(f"The project in {top} has not been installed: choose an image with a newer pip and setuptools.")
    for path in package.list_paths():
        text = read(SITE + "/" + path) if path.endswith((".pth", "_finder.py")) else ""
        noted["roots"] += [line.rstrip("/") for line in text.splitlines() if line.startswith("/")]
        for name, place in re.findall(r"'([\w.]+)': '(/[^']*)'", text):
            noted["modules"][name] = place + ("/__init__.py" if os.path.isdir(place) else ".py")
            noted["mapped"].append(name.partition(".")[0])

    if not noted["roots"] and not noted["mapped"]:
        noted["roots"] = list(noted["searched"])
    noted["names"] = [package.name.replace("-", "_")]
    noted["package"] = package.name
    return package


def note_clones():
    """Treats what pip has cloned for "-e git+URL" as the user's projects, so that the image's releases do not come first."""
    places = [read(link).partition("\n")[0] for link in glob.glob(SITE + "/*.egg-link")]
    places += [unquote(p.origin.get("url", ""))[len("file://") :] for p in find_packages([SITE]).values()]
    state = load_state()
    for top in places:
        if top.startswith(PREFIX + "/src/"):
            state["projects"][top] = new_note(top, [])
            note_installed(state["projects"][top])
    save_state(state)


def build(project, top, prepare):
    """Lets the project's backend install it. If that fails in isolation, "prepare" installs what the build may import."""
    variables = dict.fromkeys(VERSION_VARIABLES, project["TaggedVersion"]) if "TaggedVersion" in project else {}
    variables.update(os.environ)
    arguments = ["-e", top] + ["--config-settings=" + setting for setting in project.get("Settings", [])]
    if not install_alone(*arguments, env=variables):
        print(f"Building {top} again, with the other packages.", flush=True)
        prepare()
        if not install_alone("--no-build-isolation", *arguments, env=variables):
            sys.exit(f"The project in {top} cannot be installed. The installer has only the files that are sent.")


def keep_products(top, before, noted):
    """Moves the modules that a build has written among the code, such as compiled extensions, into the environment."""
    places = [(os.path.dirname(file), name + ".") for name, file in noted["modules"].items() if file.endswith("/__init__.py")]
    places += [(root, "") for root in noted["roots"] + [top]]
    for path in sorted(path for path, now in list_files(top).items() if before.get(path) != now):
        is_module = path.endswith(".so") or (path.endswith(".py") and path not in before)
        root, package = max((place for place in places if path.startswith(place[0] + "/")), key=lambda place: len(place[0]))
        name = package + re.sub(r"(/__init__)?\.[^/]*$", "", path[len(root) + 1 :]).replace("/", ".")
        if not is_module or not os.path.isfile(path) or re.search(r"/(build|target|\.[^/]+)/", path[len(top) :]):
            continue

        with open(path, "rb") as file:
            if path.endswith(".so") and not re.search(b"PyInit|PyModExport", file.read()):
                sys.exit(f"The build has made the library {path}, which a job's code would lack: install that project with a Dockerfile.")
        noted["modules"][name] = OWN_DIR + "/built" + path
        os.makedirs(os.path.dirname(noted["modules"][name]), exist_ok=True)
        shutil.move(path, noted["modules"][name])


def is_chosen(project):
    """Reports whether the installer would install a project. Python searches the directories of the others, too."""
    if INSTALLER == "uv":
        chosen = [re.sub(r"^-e | ;.*", "", line) for line in read("chosen.txt").splitlines()]
        return "Locked" in project and os.path.normpath(project["Locked"]) in map(os.path.normpath, filter(None, chosen))
    if "Marker" in project:
        from pip._vendor.packaging.markers import Marker

        return Marker(project["Marker"]).evaluate()
    return True


def place_code(projects):
    """Puts the sent files where jobs have them, in place of the image's."""
    if projects:
        for name in os.listdir(CODE) if os.path.isdir(CODE) else []:
            is_replaced = any(p["Dir"].partition("/")[0] in (".", name) for p in projects) or os.path.lexists("code/" + name)
            if is_replaced:
                subprocess.check_call(["rm", "-rf", CODE + "/" + name])
        os.makedirs(CODE, exist_ok=True)
        for name in os.listdir("code") if os.path.isdir("code") else []:
            subprocess.check_call(["cp", "-a", "code/" + name, CODE])


def forget(noted):
    """Removes what the last installation of a project has left, and pip does not know of."""
    for file in noted["modules"].values():
        if file.startswith(OWN_DIR):
            os.remove(file)
    earlier = find_installed(noted["dir"])
    if earlier and earlier.info.endswith(".egg-info"):
        shutil.rmtree(earlier.info)


def install_projects(prepare=lambda: None):
    """Returns the lines that make pip install the projects' dependencies, and keep it from replacing the projects."""
    projects, state, lines = list_projects(), load_state(), []
    for top in list(state["projects"]):
        is_cloned_again = top.startswith(PREFIX) and os.path.exists(BEFORE)
        if top in projects or is_cloned_again:
            forget(state["projects"].pop(top))

    place_code(projects.values())
    compiled_beside.clear()
    for top, project in projects.items():
        noted = state["projects"][top] = new_note(top, [top + "/src", top])
        if not is_chosen(project):
            continue

        if project.get("IsBuilt"):
            before = list_files(top)
            build(project, top, prepare)
            package = note_installed(noted)
            keep_products(top, before, noted)
            if any(path.endswith(".so") for path in [*noted["modules"].values(), *package.list_paths()]):
                compiled_beside[top] = {name: other.version for name, other in find_visible().items()}
        elif "Table" in project:
            if not install_alone("--quiet", make_wheel(project["Table"])):
                sys.exit(f"The project in {top} cannot be installed.")
            mark_editable(find_packages([SITE])[normalize(project["Table"]["Name"])].info, top)
            package = note_installed(noted)
        else:
            continue

        # An old setuptools does not read pyproject.toml, and succeeds.
        if package.name != normalize(project.get("Table", {}).get("Name", package.name)):
            sys.exit(f"The project in {top} has been installed as {package.name}: choose an image with a newer pip and setuptools.")
        lines.append("%s[%s]==%s" % (package.name, ",".join(project.get("Extras", [])), package.version))

    save_state(state)
    return [line.replace("[]", "") for line in lines]


def find_misfit():
    """Says which extension may no longer fit, if any. Whether a build was isolated depends on pip's version and settings."""
    own, visible = [project.get("package") for project in load_state()["projects"].values()], find_visible()
    for top, versions in compiled_beside.items():
        for name in sorted(versions.keys() & visible.keys() - set(own)):
            if visible[name].version != versions[name]:
                return f"The project in {top} was compiled beside another version of {name}"
    return None


def find_image_python():
    search = os.pathsep.join(d for d in os.get_exec_path() if not d.startswith((PREFIX + "/", CODE + "/")))
    return shutil.which("python3", path=search)


def ask(python, expression, *flags):
    """Returns a value from a Python that starts as it would in a job, but outside the code."""
    program = f"import importlib.util, json, sys; print(); print(json.dumps({expression}))"
    return json.loads(subprocess.check_output([python, "-B", *flags, "-c", program], cwd="/").splitlines()[-1].decode())


def link_pythons():
    """Makes both Pythons import ddocker_site. Programs such as torchrun and jupyter start the image's."""
    python, foreign, tag = find_image_python(), [], None
    if python:
        standard, tag = ask(python, "[sys.path, sys.implementation.cache_tag]", "-S", "-E")
        foreign = [p for p in ask(python, "sys.path") if p not in standard and p and not (p + "/").startswith((PREFIX + "/", CODE + "/"))]
    image = [p for p in foreign if p.endswith(("site-packages", "dist-packages")) and os.path.isdir(p)]

    projects, modules = [project for _, project in sorted(load_state()["projects"].items())], {}
    releases = find_packages(foreign) if projects else {}
    for project in projects:
        modules.update(project.pop("modules"))
        if project.get("package") in releases:
            project["names"] = sorted({*project["names"], *releases[project["package"]].list_tops()} - {"tests"})

    # Only pip builds on the image's packages. Compiled packages need their version of Python, and conda's need its libraries.
    setup = {"code": CODE, "prefix": PREFIX, "site": SITE, "image": image, "foreign": foreign, "projects": projects, "modules": modules}
    setup.update(sees_image=INSTALLER == "pip", is_seen=INSTALLER != "conda" and tag == sys.implementation.cache_tag)
    write(OWN_DIR + "/ddocker_site.py", f"SETUP = {setup!r}\n" + read("scripts/ddocker_site.py"))
    py_compile.compile(OWN_DIR + "/ddocker_site.py")

    line = "import sys; sys.path.append({0!r}); import ddocker_site; sys.path.remove({0!r})\n".format(OWN_DIR)
    write(SITE + "/ddocker-image.pth", line)
    for file in [p + "/ddocker-env.pth" for p in image if projects or setup["is_seen"]]:
        if read(file) != line:
            write(file, line)
            write("saved", read("saved") + file + "\n")


def check_projects():
    """Refuses an environment in which a Python would import anything else in place of the user's code."""
    sent = list_projects()
    own = [project for top, project in load_state()["projects"].items() if top in sent and "package" in project]
    for project in own:
        if not find_installed(project["dir"]):
            sys.exit("The installer has replaced your project %s by another release, whose version a package needs." % project["package"])

    origins = """{name: getattr(importlib.util.find_spec(name), "origin", None) for name in sys.modules["ddocker_site"].Finder.own}"""
    for python in filter(None, [sys.executable, find_image_python()] if own else []):
        for name, origin in sorted(ask(python, origins).items()):
            if origin and "-packages/" in origin and not origin.startswith((CODE + "/", OWN_DIR + "/")):
                sys.exit(f"{python} would import {name} from {origin}, and not from your code: give your project the name of the package "
                         f"that it replaces, or rename your {name}.")
