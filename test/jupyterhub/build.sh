#!/usr/bin/env bash
# build DIR: puts into DIR what the test of this directory needs, unless it is there:
#
#   env/      conda-forge's JupyterHub, JupyterLab, Docker SDK and compose 5
#   libc.tar  the C library, with which those programs run in a container of busybox
set -euo pipefail
dir=$(realpath -m "$1")
mkdir -p "$dir"
cd "$dir"
[ ! -e libc.tar ] || exit 0
command -v micromamba >/dev/null || { echo "build: JupyterHub comes from conda-forge, so install micromamba first: see docs/dev/testing.md" >&2; exit 1; }
rm -rf env
micromamba create -qy -p "$dir/env" -c conda-forge 'jupyterhub=5' 'jupyterhub-singleuser=5' docker-py 'docker-compose>=5'
libs=$(dirname "$(ldd env/bin/python | awk '$1 == "libc.so.6" {print $3}')")
loader=$(readelf -l env/bin/python | sed -n 's/.*interpreter: \(.*\)]/\1/p')
tar -chf new.tar -C / "${loader#/}" "${libs#/}"/lib{c.so.6,m.so.6,dl.so.2,pthread.so.0,rt.so.1,util.so.1,resolv.so.2}
mv new.tar libc.tar
