#!/usr/bin/env bash
# build DIR: puts into DIR what the tests of this directory need, unless it is there:
#
#   debian.tar  the files of an image: Debian with Open MPI, mpi4py and an sshd
#   python.tar  the files of an image: Debian with Python and pip
#   torch/      PyTorch's newest CPU build, for torchrun, and TensorBoard
#   launchers/  accelerate, Lightning, Ray and JAX, with the PyTorch that they agree on
#   research/   wandb, Lightning, Hugging Face datasets, YOLO and LMDB
#   examples/   what the examples need: PyTorch, Optuna, Hydra, Dask and MLflow
#   installers/ uv, micromamba, buildx and compose
#   miniforge/  conda and mamba
#   channel/    the archives of conda-forge's Python and pip, for a channel that the tests serve
#   mpi4/ mpi5/ Open MPI 4 and 5 with mpi4py
#
# The directories are environments of conda-forge, which containers mount at the same path.
set -euo pipefail
dir=$(realpath -m "$1")
for program in mmdebstrap micromamba; do
  command -v $program >/dev/null || { echo "build: $program is missing: see docs/dev/testing.md" >&2; exit 1; }
done
mkdir -p "$dir"
cd "$dir"
create() { # DIRECTORY PROGRAM PACKAGE…
  [ -x "$1/bin/$2" ] || micromamba create -qy -p "$dir/$1" -c conda-forge python=3.12 "${@:3}"
}
create torch tensorboard pytorch-cpu 'libblas=*=*openblas' tensorboard 'setuptools<81' # TensorBoard imports pkg_resources
create launchers ray pytorch-cpu 'libblas=*=*openblas' accelerate lightning ray-core jax 'jaxlib=*=cpu*'
# Without a bound, the solver prefers the newest protobuf to a wandb that can be imported.
# The package ultralytics does not name torchvision, which it needs.
create research wandb pytorch-cpu 'libblas=*=*openblas' lightning 'wandb>=0.20' datasets ultralytics torchvision python-lmdb
create examples mlflow pytorch-cpu 'libblas=*=*openblas' optuna hydra-core dask-core distributed mlflow
create installers uv uv micromamba docker-buildx docker-compose
create miniforge mamba conda mamba
create mpi4 mpirun openmpi=4 mpi4py
create mpi5 mpirun openmpi=5 mpi4py
if [ ! -e channel ]; then
  CONDA_PKGS_DIRS=$dir/channel.new micromamba create -qy --download-only -p "$dir/unused" -c conda-forge python=3.12 pip
  rm -r unused
  mv channel.new channel
fi
bootstrap() { # FILE PACKAGES
  [ -e "$1" ] || { mmdebstrap --quiet --variant=essential --include="$2" bookworm new.tar; mv new.tar "$1"; }
}
bootstrap debian.tar openmpi-bin,python3-mpi4py,openssh-server,openssh-client
bootstrap python.tar python3-pip,python-is-python3
