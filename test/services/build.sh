#!/usr/bin/env bash
# build DIR: puts into DIR what the tests of this directory and the bench need, unless it is there:
#
#   env/                                   conda-forge's compose 5, Traefik, Redis, PostgreSQL and restic
#   traefik.tar, redis.tar, postgres.tar   the files of an image for each server
#   tar.tar                                the same for this machine's GNU tar
set -euo pipefail
dir=$(realpath -m "$1")
mkdir -p "$dir"
cd "$dir"
if [ ! -x env/bin/postgres ]; then
  command -v micromamba >/dev/null || { echo "build: micromamba is missing: see docs/dev/testing.md" >&2; exit 1; }
  micromamba create -qy -p "$dir/env" -c conda-forge 'docker-compose>=5' traefik redis-server postgresql 'restic>=0.17'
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
  [ "$name" != postgres ] || add_postgres
  tar -C root -cf new.tar .
  mv new.tar "$name.tar"
  rm -rf root
}

# add_postgres adds what initdb needs, and the server's account with its directories.
add_postgres() {
  mkdir -p root/etc "root$dir"
  ln -s / "root$dir/env" # the programs know where they were installed
  (cd env; cp -rL --parents -t ../root lib/{plpgsql,dict_snowball}.so share/{postgres.bki,*.sql,*.sample,sql_features.txt,extension/plpgsql*,timezonesets,zoneinfo/UTC,tsearch_data})
  cp "$(command -v busybox)" root/bin/sh
  echo postgres:x:70:70::/tmp:/bin/sh >root/etc/passwd
  install -d -o 70 -g 70 -m 700 root/{data,wal,tmp}
}

pack traefik traefik
pack redis redis-server redis-cli
pack postgres postgres initdb psql
ln -sf "$(command -v tar)" env/bin/tar
pack tar tar
