"""Saves what an installer has changed in an earlier environment, unless a new installation might have given something else."""

import compileall
import glob
import json
import marshal
import os
import re
import stat
import sys

from environment import BEFORE, INSTALLER, LAYER, PREFIX, SITE
from environment import find_packages, find_visible, list_files, list_needed, load_state, normalize, read


def list_conda():
    """Returns the files of conda's records, by the packages' names."""
    return {os.path.basename(file).rsplit("-", 2)[0]: file for file in glob.glob(PREFIX + "/conda-meta/*.json")}


def list_versions():
    own = [project.get("package") for project in load_state()["projects"].values()]
    versions = {name: package.version for name, package in find_visible().items() if name not in own}
    versions.update({"conda's " + name: file for name, file in list_conda().items()})
    return versions


def list_unasked():
    """Returns the installed packages to which no line leads. Only uv removes those."""
    records = {name: json.loads(read(file) or "{}") for name, file in list_conda().items()}
    pending = re.findall(r"^ *- ['\"]?(?:\S*::)?([\w.-]+)", read("environment.yml").partition("dependencies:")[2], re.M)
    while pending:
        pending += [re.match(r"[\w.-]*", need).group() for need in records.pop(pending.pop().lower(), {}).get("depends", [])]
    unasked = {"conda's " + name for name in records}
    if not os.path.exists("requirements.txt"):
        return unasked

    reached = {normalize(need.name) for need in list_needed()}
    by_pip = [name for name, package in find_packages([SITE]).items() if read(package.info + "/INSTALLER").strip() != "conda"]
    return unasked | {name for name in by_pip if name not in reached}


def begin_update():
    before = {"files": list_files(PREFIX), "versions": list_versions(), "state": load_state(), "installed": list(find_packages([SITE]))}
    with open(BEFORE, "wb") as file:
        marshal.dump(before, file)


def find_difference(before, now):
    """Says why the update may differ from a new installation, if it may."""
    state, versions = load_state(), list_versions()
    changed = {name for name, version in before["versions"].items() if versions.get(name) != version}
    if "conda's python" in changed:
        return "Python itself has changed"
    for name in sorted(set(state["unasked"]) - set(before["state"]["unasked"])):
        return f"nothing needs {name} any more"
    for name in state["compiled"]:
        for other in sorted(changed - {name}):
            return f"{name} was compiled beside another version of {other}"

    # A new installation may be content with the image's build.
    in_image = find_packages([p for p in sys.path if p != SITE]) if INSTALLER == "pip" else {}
    for name in sorted(changed.intersection(before["installed"], in_image)):
        return f"the image has {name}, too"

    # Two packages may have one file. The later one overwrites it, and it goes with the first that is removed.
    touched = {path for path, was in before["files"].items() if now.get(path) != was and not stat.S_ISDIR(was[0]) and not path.endswith(".pyc")}
    if not any("/.ddocker/" not in path and "/conda-meta/" not in path for path in touched):
        return None
    listed = {p.info + "/RECORD": (p.name, SITE, p.list_paths()) for p in find_packages([SITE]).values()}
    listed.update({file: (name, PREFIX, json.loads(read(file) or "{}").get("files", [])) for name, file in list_conda().items()})
    owners = {}
    for record, (name, top, paths) in sorted(listed.items()):
        for path in touched.intersection(os.path.normpath(top + "/" + path) for path in paths):
            is_shared = owners.setdefault((path, top), name) != name
            if is_shared or path not in now or before["files"].get(record) == now.get(record):
                return f"{name} shares {path} with another package"
    return None


def copy_directory(path):
    """A layer replaces the modes and owners of all directories that it has."""
    if not os.path.isdir(LAYER + path):
        if path != "/":
            copy_directory(os.path.dirname(path))
        s = os.stat(path)
        os.mkdir(LAYER + path)
        os.chown(LAYER + path, s.st_uid, s.st_gid)
        os.chmod(LAYER + path, s.st_mode)


def end_update():
    with open(BEFORE, "rb") as file:
        before = marshal.load(file)
    was, now = before["files"], list_files(PREFIX)
    difference = find_difference(before, now)
    if difference:
        print("differs " + difference)
        sys.exit(1)

    if INSTALLER == "uv":
        for path in now:
            if path.startswith(SITE) and path.endswith(".py") and was.get(path) != now[path]:
                compileall.compile_file(path, force=True, quiet=2)
        now = list_files(PREFIX)

    # The layer has the real path, which differs if the image's /opt is a link.
    def place(path):
        path = os.path.realpath(PREFIX) + path[len(PREFIX) :]
        copy_directory(os.path.dirname(path))
        return path

    copy_directory(os.path.realpath(PREFIX))
    for above, name in map(os.path.split, was.keys() - now.keys()):
        if above == PREFIX or stat.S_ISDIR(now.get(above, [0])[0]):
            open(LAYER + place(f"{above}/.wh.{name}"), "w").close()

    changed = [path for path in now if was.get(path) != now[path]]
    for path in changed:
        if stat.S_ISDIR(now[path][0]):
            copy_directory(place(path))
        else:
            os.link(path, LAYER + place(path), follow_symlinks=False)
    print("size", sum(now[path][1] for path in changed))
