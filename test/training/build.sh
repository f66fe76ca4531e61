#!/usr/bin/env bash
# build DIR: puts into DIR what the tests of this directory need, unless it is there:
#
#   debian.tar  the files of an image: Debian with Open MPI, mpi4py and an sshd
#   torch/      PyTorch's CPU build of conda-forge, which containers mount at the same path
set -euo pipefail
dir=$(realpath -m "$1")
for program in mmdebstrap micromamba; do
  command -v $program >/dev/null || { echo "build: $program is missing: see docs/dev/testing.md" >&2; exit 1; }
done
mkdir -p "$dir"
cd "$dir"
[ -x torch/bin/torchrun ] || micromamba create -qy -p "$dir/torch" -c conda-forge pytorch-cpu 'libblas=*=*openblas' python=3.12
if [ ! -e debian.tar ]; then
  mmdebstrap --quiet --variant=essential --include=openmpi-bin,python3-mpi4py,openssh-server,openssh-client bookworm new.tar
  mv new.tar debian.tar
fi
