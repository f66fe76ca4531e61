"""What the steps know of the environment. They run in its Python, which may be as old as 3.6."""

import email
import glob
import json
import os
import re
import sys
import sysconfig

PREFIX, LAYER, INSTALLER = sys.argv[1:4]
CODE = "/workspace"
SITE = sysconfig.get_path("purelib")
OWN_DIR = PREFIX + "/.ddocker"
BEFORE = "before.marshal"  # exists during an update
OPTIONS = re.compile(r"\s--?[a-z].*")  # after a requirement


def read(file):
    """Returns no text for a file that is missing."""
    try:
        with open(file, encoding="utf-8", errors="replace") as opened:
            return opened.read()
    except (FileNotFoundError, NotADirectoryError, IsADirectoryError):
        return ""


def write(file, text):
    """Leaves a file alone that has the text, so that no update saves it again."""
    if read(file) != text:
        os.makedirs(os.path.dirname(os.path.abspath(file)), exist_ok=True)
        with open(file, "w", encoding="utf-8") as opened:
            opened.write(text)


def load_state():
    """Returns what the earlier steps and installations have noted."""
    return json.loads(read(OWN_DIR + "/state.json") or '{"projects": {}, "compiled": [], "unasked": []}')


def save_state(state):
    write(OWN_DIR + "/state.json", json.dumps(state, sort_keys=True))


def list_projects():
    """Returns the projects of project.go, by their directories in a job."""
    return {os.path.normpath(CODE + "/" + project["Dir"]): project for project in json.loads(read("projects.json")) or []}


def normalize(name):
    return re.sub(r"[-_.]+", "-", name).lower()


def list_files(top):
    """Returns what tells whether a file has changed, by the paths below a directory. It opens no file."""
    found, pending = {}, [top]
    while pending:
        for entry in os.scandir(pending.pop()):
            s = entry.stat(follow_symlinks=False)
            if entry.is_dir(follow_symlinks=False):
                found[entry.path] = (s.st_mode, 0)
                pending.append(entry.path)
            else:
                found[entry.path] = (s.st_mode, s.st_size, s.st_mtime_ns, s.st_ctime_ns)
    return found


class Package:
    """An installed distribution."""

    def __init__(self, info):
        text = read(info + "/METADATA") or read(info + "/PKG-INFO") or read(info)
        self.info, self.metadata = info, email.message_from_string(text.partition("\n\n")[0])
        self.name, self.version = normalize(self.metadata["Name"] or ""), self.metadata["Version"]
        self.origin = json.loads(read(info + "/direct_url.json") or "{}")

    def list_paths(self):
        rows = read(self.info + "/RECORD").splitlines()
        return [row.rsplit(",", 2)[0].strip('"') for row in rows]

    def list_needs(self):
        needs, condition = self.metadata.get_all("Requires-Dist") or [], ""
        for line in [] if needs else read(self.info + "/requires.txt").splitlines():
            if line.startswith("["):
                extra, _, marker = line.strip("[]").partition(":")
                condition = " ; " + " and ".join(filter(None, [marker and f"({marker})", extra and f'extra == "{extra}"']))
            elif line:
                needs.append(line + condition)
        return needs

    def list_tops(self):
        """Returns the names by which it is imported."""
        paths = self.list_paths()

        # An editable installation only names a directory.
        roots = [line for path in paths if path.endswith(".pth") for line in read(os.path.dirname(self.info) + "/" + path).splitlines()]
        paths += [entry for root in roots if root.startswith("/") and os.path.isdir(root) for entry in os.listdir(root)]
        names = read(self.info + "/top_level.txt").split() or [re.sub(r"(\.py|/.*)$", "", path) for path in paths]
        return {name for name in names if name.isidentifier() and not name.startswith("__")}


def find_packages(dirs):
    """Returns the packages by name. Of two, the one in the earlier directory counts."""
    found = {}
    for top in dirs:
        for info in sorted(glob.glob(glob.escape(top) + "/*.*-info")):
            package = Package(info)
            if package.name and package.version:
                found.setdefault(package.name, package)
    return found


def find_visible():
    """Returns the packages that the environment's Python sees."""
    return find_packages([p for p in sys.path if not (p + "/").startswith(CODE + "/")])


def list_needed():
    """Returns the requirements that apply, from the lines for pip and from the packages to which those lead."""
    from pip._vendor.packaging.requirements import InvalidRequirement, Requirement

    visible, reached, needed = find_visible(), set(), []
    pending = [(OPTIONS.sub("", line), "") for line in read("requirements.txt").splitlines()]
    pending += [(name, "") for name, package in visible.items() if package.origin and package.info.startswith(SITE)]
    while pending:
        line, asker = pending.pop()
        try:
            need = Requirement(line)
        except InvalidRequirement:  # an option or a URL
            continue

        name = normalize(need.name)
        if name in visible and (not need.marker or need.marker.evaluate({"extra": asker})):
            needed.append(need)
            for extra in {"", *need.extras, *map(normalize, need.extras)}:
                if (name, extra) not in reached:
                    reached.add((name, extra))
                    pending += [(line, extra) for line in visible[name].list_needs()]
    return needed
