# shellcheck shell=sh
# install PREFIX DIR LAYER IMAGE MODE INSTALLER [ARGUMENT...]: installs the packages that the files in DIR name into PREFIX.
# It then puts the result into LAYER. Nothing else is saved. With the MODE "update", PREFIX has an earlier environment of IMAGE,
# and LAYER gets only the changes.
# Standard output gets only what report.go reads.
set -eu
prefix=$1 dir=$2 layer=$3 image=$4 mode=$5 installer=$6
shift 6
exec 3>&1 >&2
cd "$dir"

# A container may run as any user, who can then add packages to its own copy.
umask 0

# On the same file system, the installers can link files from their caches.
export PIP_NO_CACHE_DIR=1 UV_CACHE_DIR="$dir/cache" CONDA_PKGS_DIRS="$dir/cache" TMPDIR="$dir/tmp"
export PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_ROOT_USER_ACTION=ignore PIP_NO_INPUT=1 PIP_USER=0 PIP_EXISTS_ACTION=w PYTHONNOUSERSITE=1
export CONDA_ALWAYS_YES=true MAMBA_ALWAYS_YES=true
mkdir -p "$TMPDIR"

is_update() { [ "$mode" = update ]; }
if is_update; then
	PATH=${PATH#"$prefix/bin:"}
	unset VIRTUAL_ENV CONDA_PREFIX UV_NO_SYNC
	export PYTHONDONTWRITEBYTECODE=1
fi

has() { command -v "$1" >/dev/null; }
refuse() { echo "The image has $1"; exit 1; }
python=$(command -v python3 || command -v python || true)
has_pip() { [ -n "$python" ] && "$python" -m pip --version >/dev/null 2>&1; }

# step NAME: runs a function of steps.py in the environment's Python. Conda may install none, or one that is too old.
step() { "$prefix/bin/python3" -B "$dir/scripts/steps.py" "$prefix" "$layer" "$installer" "$1"; }
takes_steps() { "$prefix/bin/python3" -ISc 'import sys; sys.exit(sys.version_info < (3, 6))' 2>/dev/null; }

# need_git FILE: refuses lines for git, unless that is there.
need_git() {
	has git || ! grep -qsE '(^|[ "@])git\+[a-z]+://' "$1" || refuse "no git, which a package needs. Write this Dockerfile:
    FROM $image
    RUN apt-get update && apt-get install -y git
Then run \"ddocker build -t NAME .\", and use that image."
}

install_pip() {
	has_pip || refuse "no pip, which a requirements file needs: choose an image with Python and pip."
	need_git needed.txt
	if [ ! -x "$prefix/bin/python" ]; then
		"$python" -m venv --without-pip "$prefix"
		printf '#!/bin/sh\nexec %s/bin/python -m pip "$@"\n' "$prefix" | tee "$prefix/bin/pip" >"$prefix/bin/pip3"
		chmod +x "$prefix/bin/pip" "$prefix/bin/pip3"
		takes_steps || refuse "a Python before 3.6: choose a newer image."
		step link_pythons
	fi
	step install_requirements
}

install_uv() {
	! is_update || PATH=$PATH:$prefix/bin
	if ! has uv; then
		has_pip || refuse "neither uv nor pip, one of which uv.lock needs: choose an image with Python and pip."
		"$python" -m pip install --target "$dir/uv" uv
		PATH=$PATH:$dir/uv/bin
	fi

	# If uv has to download a Python, that must not be in root's home.
	export UV_PYTHON_INSTALL_DIR="${UV_PYTHON_INSTALL_DIR:-$prefix-python}" UV_PROJECT_ENVIRONMENT="$prefix"
	printf '%s\n' "$UV_PYTHON_INSTALL_DIR"/* >pythons

	uv export --frozen --no-hashes --quiet --output-file chosen.txt "$@"
	need_git chosen.txt

	# In an update, uv would open every module to compile it.
	is_update || set -- --compile-bytecode "$@"
	# shellcheck disable=SC2046 # each line is one word
	uv sync --frozen --no-install-workspace $(cat skipped.txt) "$@"
	step install_projects

	printf '%s\n' "$UV_PYTHON_INSTALL_DIR"/* | grep -vxFf pythons >>"$dir/saved" || true
	[ ! -e "$dir/uv/bin/uv" ] || cp "$dir/uv/bin/uv" "$prefix/bin/"
}

install_conda() {
	conda=$(command -v micromamba || command -v mamba || command -v conda) ||
		refuse "no micromamba, mamba or conda, one of which environment.yml needs: choose an image such as condaforge/miniforge3."
	grep -qE -- '- (.*::)?git($|[ =<>])' environment.yml || need_git needed.txt

	# Each has one command that adds a file's packages and leaves the others as they are.
	case $mode/${conda##*/} in
	update/conda) "$conda" env update --prefix "$prefix" --file environment.yml ;;
	update/*) "$conda" install --prefix "$prefix" --file environment.yml ;;
	*) "$conda" env create --prefix "$prefix" --file environment.yml ;;
	esac
	list_cpu_builds >&3
	[ -e requirements.txt ] || return 0

	# Like conda, this runs pip with the variables of the environment's compilers. Only conda itself asks pip for upgrades,
	# which an update must not make.
	set -- run --prefix "$prefix"
	[ "${conda##*/}" != conda ] || set -- "$@" --no-capture-output
	[ "$mode/${conda##*/}" != new/conda ] || set -- "$@" env PIP_UPGRADE=1
	if takes_steps; then
		"$conda" "$@" "$prefix/bin/python3" -B "$dir/scripts/steps.py" "$prefix" "$layer" conda install_requirements
	elif grep -q Dir projects.json; then
		echo "A directory of your code needs Python 3.6 or later: remove its line, and add -e PYTHONPATH=/workspace."
		exit 1
	else
		"$conda" "$@" "$prefix/bin/python" -m pip install -r requirements.txt
		"$prefix/bin/python" -m pip freeze >&3
	fi
}

# list_conda prints NAME VERSION BUILD for each of conda's packages.
list_conda() {
	for file in "$prefix"/conda-meta/*.json; do
		[ -e "$file" ] || continue
		file=${file##*/}
		package=${file%-*} build=${file##*-}
		echo "${package%-*} ${package##*-} ${build%.json}"
	done
}

# list_cpu_builds prints the packages that are for the CPU only because the driver is too old. Some always are, such as Arrow.
list_cpu_builds() {
	[ -n "${CONDA_OVERRIDE_CUDA-}" ] && list_conda | grep ' [^ ]*cpu[^ ]*$' >cpu-builds || return 0
	CONDA_OVERRIDE_CUDA=99 "$conda" env create --dry-run --json --prefix "$dir/unused" --file environment.yml >newest || true
	while read -r name _; do
		grep -qE -- "[\"/:]$name(-|==)[0-9][^\"/]*cpu" newest || echo "cpu $name"
	done <cpu-builds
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
! is_update || step begin_update

"install_$installer" "$@"

# Clones and conda's records have the URLs that were used, with their passwords.
for clone in "$prefix"/src/*/.git; do
	[ ! -e "$clone" ] || git --git-dir "$clone" rev-parse HEAD >"$clone/../.ddocker-commit" || true
	rm -rf "$clone"
done
grep -lsE '://[^/@" ]+@|://[^/" ]+/t/' "$prefix"/conda-meta/*.json "$prefix/conda-meta/history" | while read -r file; do
	sed -i -E 's#://[^/@" ]+@#://#g; s#(://[^/" ]+)/t/[^/" ]+/#\1/#g' "$file"
done

# Of two versions the first counts, and pip may have replaced a package of conda's.
! takes_steps || step finish >&3
list_conda | sed 's/ /==/; s/ .*//' >&3

if is_update; then
	step end_update >&3
	exit
fi

# Without this mark of layers, files of the image that the installer has removed would be back.
! $replaces || : >"$prefix/.wh..wh..opq"
fill_layer
