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

    def list_tops(self):
        """Returns the names by which it is imported."""
        names = read(self.info + "/top_level.txt").split() or [re.sub(r"(\.py|/.*)$", "", path) for path in self.list_paths()]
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
