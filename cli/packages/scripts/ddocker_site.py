"""Gives the environment's Python and the image's one order of imports: the environment, the image, the user's directories.

Each imports this module when it starts. The installer puts SETUP before this text.
"""

import os
import site
import sys
from importlib.machinery import PathFinder


def list_own(project):
    """Returns those names of a project that its code has now. The code changes from job to job, and the environment does not."""
    paths = [(name, os.path.join(root, name)) for root in project["roots"] for name in project["names"]]
    return {name for name, path in paths if os.path.isdir(path) or os.path.isfile(path + ".py")}.union(project["mapped"])


def is_of_image(path):
    def is_in(dirs):
        return any((str(path) + "/").startswith(d + "/") for d in dirs)

    return is_in(SETUP["foreign"]) and not is_in([SETUP["code"], SETUP["prefix"]])


class Finder:
    """Passes over the image's copies of the user's packages, which pip cannot uninstall, and finds what their builds have made."""

    own = set()

    @classmethod
    def find_spec(cls, name, path=None, target=None):
        if name.partition(".")[0] not in cls.own and name not in SETUP["modules"]:
            return None
        found = PathFinder.find_spec(name, [p for p in path or sys.path if not is_of_image(p)])

        file = SETUP["modules"].get(name, "")
        is_source_there = found and found.has_location
        if os.path.isfile(file) and (file.endswith(".so") or not is_source_there):
            from importlib.util import spec_from_file_location

            return spec_from_file_location(name, file)

        # A namespace keeps its other parts in the image.
        usual = found and not found.has_location and PathFinder.find_spec(name, path)
        return usual if usual and not usual.has_location else found


def add_sites(dirs, at):
    sys.path[at:at] = [d for d in dirs if d not in sys.path]
    for d in dirs:
        site.addsitedir(d)


def start():
    env, image = SETUP["site"], SETUP["image"]
    if env in sys.path:
        add_sites(image if SETUP["sees_image"] else [], sys.path.index(env) + 1)
    elif SETUP["is_seen"]:
        add_sites([env], min([sys.path.index(d) for d in image if d in sys.path] + [len(sys.path)]))

    for project in SETUP["projects"]:
        for root in project["roots"] + project["searched"]:
            if root not in sys.path:
                sys.path.append(root)
        Finder.own |= list_own(project)
    if Finder.own or SETUP["modules"]:
        sys.meta_path.insert(sys.meta_path.index(PathFinder), Finder)


# A package that pip builds in isolation gets only what it asks for.
if "pip-build-env-" not in os.environ.get("PYTHONPATH", ""):
    start()
