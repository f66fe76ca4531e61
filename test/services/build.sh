#!/usr/bin/env bash
# build DIR: puts into DIR what the test of this directory and the bench need, unless it is there:
#
#   env/                     conda-forge's compose 5, Traefik and Redis
#   traefik.tar, redis.tar   the files of an image for each of the two servers
set -euo pipefail
dir=$(realpath -m "$1")
mkdir -p "$dir"
cd "$dir"
if [ ! -x env/bin/traefik ]; then
  command -v micromamba >/dev/null || { echo "build: micromamba is missing: see docs/dev/testing.md" >&2; exit 1; }
  micromamba create -qy -p "$dir/env" -c conda-forge 'docker-compose>=5' traefik redis-server
fi

# pack NAME PROGRAM…: NAME.tar gets the programs in /bin, and their libraries where they look for them
pack() {
  local name=$1 program; shift
  [ ! -e "$name.tar" ] || return 0
  rm -rf root; mkdir -p root/bin root/lib
  for program; do
    strip -o "root/bin/$program" "env/bin/$program"
    ldd "env/bin/$program" | awk '$3 ~ /^\// {print $3}' | xargs -r cp -Lt root/lib
    cp -L --parents -t root "$(readelf -l "env/bin/$program" 2>/dev/null | sed -n 's/.*interpreter: \(.*\)]/\1/p')"
  done
  tar -C root -cf new.tar .
  mv new.tar "$name.tar"
  rm -rf root
}
pack traefik traefik
pack redis redis-server redis-cli
