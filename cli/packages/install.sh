# shellcheck shell=sh
# install PREFIX DIR LAYER INSTALLER [ARGUMENT...]: installs the packages that the files in DIR name into PREFIX.
# It then moves the result into LAYER. Nothing else is saved.
# Standard output gets only the installed versions, as lines of NAME==VERSION.
set -eu
prefix=$1 dir=$2 layer=$3 installer=$4
shift 4
exec 3>&1 >&2
cd "$dir"

# A container may run as any user, who can then add packages to its own copy.
umask 0

# On the same file system, the installers can link files from their caches.
export PIP_NO_CACHE_DIR=1 UV_CACHE_DIR="$dir/cache" CONDA_PKGS_DIRS="$dir/cache"
export PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_ROOT_USER_ACTION=ignore PIP_NO_INPUT=1 PIP_USER=0

has() { command -v "$1" >/dev/null; }
refuse() { echo "The image has $1"; exit 1; }
python=$(command -v python3 || command -v python || true)
has_pip() { [ -n "$python" ] && "$python" -m pip --version >/dev/null 2>&1; }

# The environment sees the image's packages, so that pip keeps its PyTorch. The image's Python sees the environment's first,
# because programs such as torchrun and jupyter start that Python.
link_pythons() {
	"$python" - "$prefix"/lib/python3*/site-packages >>"$dir/saved" <<'END'
import os, sys

env = sys.argv[1]
image = [p for p in sys.path if p.endswith(("site-packages", "dist-packages")) and os.path.isdir(p)]
with open(env + "/ddocker-image.pth", "w") as file:
    file.writelines("import site; site.addsitedir(%r)\n" % p for p in image)
for p in image:
    with open(p + "/ddocker-env.pth", "w") as file:
        file.write("import site, sys; {0!r} in sys.path or (sys.path.insert(sys.path.index({1!r}), {0!r}), site.addsitedir({0!r}))\n".format(env, p))
    print(p + "/ddocker-env.pth")
END
	printf '#!/bin/sh\nexec %s/bin/python -m pip "$@"\n' "$prefix" | tee "$prefix/bin/pip" >"$prefix/bin/pip3"
	chmod +x "$prefix/bin/pip" "$prefix/bin/pip3"
}

install_pip() {
	has_pip || refuse "no pip, which a requirements file needs: choose an image with Python and pip."
	if [ ! -x "$prefix/bin/python" ]; then
		"$python" -m venv --without-pip "$prefix"
		link_pythons
	fi
	PYTHONNOUSERSITE=1 "$prefix/bin/python" -m pip install -r requirements.txt
}

install_uv() {
	if ! has uv; then
		has_pip || refuse "neither uv nor pip, one of which uv.lock needs: choose an image with Python and pip."
		"$python" -m pip install --target "$dir/uv" uv
		PATH=$PATH:$dir/uv/bin
	fi

	# If uv has to download a Python, that must not be in root's home.
	export UV_PYTHON_INSTALL_DIR="${UV_PYTHON_INSTALL_DIR:-$prefix-python}"
	printf '%s\n' "$UV_PYTHON_INSTALL_DIR"/* >pythons

	UV_PROJECT_ENVIRONMENT=$prefix uv sync --frozen --no-install-workspace --compile-bytecode "$@"
	printf '%s\n' "$UV_PYTHON_INSTALL_DIR"/* | grep -vxFf pythons >>"$dir/saved" || true
	[ ! -e "$dir/uv/bin/uv" ] || cp "$dir/uv/bin/uv" "$prefix/bin/"
}

install_conda() {
	conda=$(command -v micromamba || command -v mamba || command -v conda) ||
		refuse "no micromamba, mamba or conda, one of which environment.yml needs: choose an image such as condaforge/miniforge3."
	CONDA_ALWAYS_YES=true MAMBA_ALWAYS_YES=true "$conda" env create --prefix "$prefix" --file environment.yml
}

list_versions() {
	for file in "$prefix"/conda-meta/*.json; do # NAME-VERSION-BUILD.json
		[ -e "$file" ] || continue
		package=${file##*/}
		package=${package%-*}
		echo "${package%-*}==${package##*-}"
	done

	[ ! -x "$prefix/bin/python" ] || PYTHONNOUSERSITE=1 "$prefix/bin/python" - <<'END'
import platform

print("python==" + platform.python_version())
try:
    from importlib.metadata import distributions
    found = [(d.metadata.get("Name"), d.metadata.get("Version")) for d in distributions()]
except ImportError:  # before Python 3.8
    from pip._vendor.pkg_resources import working_set
    found = [(d.project_name, d.version) for d in working_set]
for name, version in found:
    if name and version:
        print("%s==%s" % (name, version))
END
}

# A layer replaces the modes and owners of all directories that it has, so those above a saved path are copied too.
copy_directory() {
	[ ! -d "$layer$1" ] || return 0
	[ "$1" = / ] || copy_directory "$(dirname "$1")"
	mkdir "$layer$1"
	chown "$(stat -c %u:%g "$1")" "$layer$1"
	chmod "$(stat -c %a "$1")" "$layer$1"
}

fill_layer() {
	while read -r path; do
		above=$(cd "$(dirname "$path")" && pwd -P)
		copy_directory "$above"
		mv "$path" "$layer$above/"
	done <"$dir/saved"
}

echo "$prefix" >"$dir/saved"
[ -e "$prefix" ] && replaces=true || replaces=false

"install_$installer" "$@"
list_versions >&3

# What leads to the user's own packages.
for site in "$prefix"/lib/python3*/site-packages; do
	[ ! -d site ] || [ ! -d "$site" ] || cp -R site/. "$site"
done

# Clones and conda's records have the URLs that were used, with their passwords.
rm -rf "$prefix"/src/*/.git
[ ! -e "$prefix/conda-meta/history" ] || sed -i -E 's#://[^/@" ]+@#://#g; s#(://[^/" ]+)/t/[^/" ]+/#\1/#g' "$prefix"/conda-meta/*.json "$prefix/conda-meta/history"

# Without this mark of layers, files of the image that the installer has removed would be back.
! $replaces || : >"$prefix/.wh..wh..opq"
fill_layer
