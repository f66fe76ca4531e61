# shellcheck shell=bash
# The part of lab.sh that gives hosts simulated GPUs, a driver, and NVIDIA's container toolkit.
#
# The toolkit is of one of these kinds. A host with the newest engine begins with "current", one
# with the installed engine with "hook".
#
#   current  NVIDIA's own programs, and the CDI specification that nvidia-cdi-refresh.service writes
#            at boot. Engines from 29.2 on give --gpus by it, and by the hook if it lacks the GPU
#   hook     only a stand-in for the old hook, so that nothing is built. After "lab.sh cdi", the
#            newest engine behaves like those from 28.2 to 29.1
#   cdi      like current, with mode = "cdi" in config.toml, and with the engine's runtime "nvidia"
#   csv      like cdi, with mode = "csv", as on a Jetson
#   none     no toolkit
#
# The specification is not written again when the GPUs change. nvidia/ has what runs inside a host.

if [ "${DDOCKER_ENGINES:-}" = installed ]; then toolkit=$here/../../bin/engines/toolkit; else toolkit=$newest/toolkit; fi
toolkit=$(realpath -m "$toolkit")

build_toolkit() { "$here/nvidia/build.sh" "$toolkit"; }

build_driver() { # NVML is built with NVIDIA's own header
  [ ! -e "$lab/libnvidia-ml.so.1" ] || return 0
  cc -shared -fPIC -O1 -Wl,-soname,libcuda.so.1 -o "$lab/libcuda.$$" "$here/cuda/cuda.c"
  cc -shared -fPIC -O1 -Wl,-soname,libnvidia-ml.so.1 -o "$lab/nvml.$$" "$here/nvml/nvml.c" \
    -I "$(cd "$here" && go list -m -f '{{.Dir}}' github.com/NVIDIA/go-nvml)/pkg/nvml"
  mv "$lab/libcuda.$$" "$lab/libcuda.so.1" # other hosts may get their cards at the same time
  mv "$lab/nvml.$$" "$lab/libnvidia-ml.so.1"
}

has_driver() { [ -e "$lab/h$1/driver" ]; }
has_runtime() { grep -qsx 'cdi\|csv' "$lab/h$1/toolkit"; }

# on_host I FUNCTION ARG…: call a function of nvidia/host.sh inside host I
on_host() {
  local i=$1; shift
  has_driver "$i" || die "h$i has no cards: lab.sh gpus $i gpu"
  in_box "h$i" /run/lab/host.sh "$@"
}

gpus() {
  local i=$1 dir=$lab/h$1 boot=; shift
  if [ "${1:-}" = --report ]; then replay_gpus "$i" "${@:2}"; return; fi
  build_driver
  [ -e "$dir/gpus" ] || boot=yes
  mkdir -p "$dir"/{bin,lib,cdi}
  ln -sf "$lab/libnvidia-ml.so.1" "$dir/lib/"
  printf '%s\n' "$@" >"$dir/gpus.new"
  if ! has_driver "$i"; then
    in_box "h$i" "$here/nvidia/mounts.sh" "$dir" "$toolkit"
    : >"$dir/driver"
  fi
  on_host "$i" show_cards "$dir/gpus.new" # before NVML knows them
  mv "$dir/gpus.new" "$dir/gpus"          # NVML reads it at every call
  [ -n "$boot" ] || return 0
  on_host "$i" load_driver
  if [ "$(<"$dir/kind")" = installed ]; then toolkit "$i" hook; else toolkit "$i" current; fi
}

# replay_gpus I FILE [HOST]: give host I the GPUs in a report of doctor. A sleep stands in for each process.
replay_gpus() {
  local i=$1 text name lines; shift
  text=$(/usr/bin/python3 "$here/nvidia/replay.py" "$@")
  for name in $(grep -o 'pid=recorded-[0-9]*' <<<"$text" | cut -d= -f2 | sort -u); do
    signal "$i" "$name" 0 || run "$i" "$name" sleep infinity
    text=${text//"pid=$name "/"pid=$(<"$lab/h$i/$name.pid") "}
  done
  mapfile -t lines <<<"$text"
  gpus "$i" "${lines[@]}"
}

toolkit() {
  local dir=$lab/h$1
  case $2 in
    hook | none) ;;
    current) build_toolkit ;;
    cdi | csv)
      ! grep -q '"runtimes"' "$dir/daemon.json" || die "$dir/daemon.json has runtimes of its own: replace its text by {}"
      build_toolkit ;;
    *) die "$2: a toolkit is current, hook, cdi, csv or none" ;;
  esac
  on_host "$1" install_toolkit "$2"
  case $2 in hook | none) ;; *) grep -qw fault "$dir/gpus" || cdi "$1" ;; esac # a broken driver describes nothing
  if ! grep -qsx "$2" "$dir/toolkit"; then # an engine looks for the toolkit at its start
    echo "$2" >"$dir/toolkit"
    restart "$1"
  fi
}

cdi() { build_toolkit; on_host "$1" describe_cards "${2:-/var/run/cdi/nvidia.yaml}"; }
uvm() { on_host "$1" load_uvm "$2"; }

# remove_gpus leaves the toolkit, so that the engine need not be restarted. A runtime must go, because
# agents treat all containers differently if there is one.
remove_gpus() {
  if has_runtime "$1"; then toolkit "$1" none; fi
  if has_driver "$1"; then on_host "$1" remove_driver; fi
  rm -rf "$lab/h$1"/{gpus,gpus.limits,lib,hook.log,cdi/*,bin/nvidia-smi}
}
