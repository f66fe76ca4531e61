#!/usr/bin/env bash
# build: builds the newest Docker Engine for the hosts of the lab: dockerd, its proxy, containerd,
# its shim, and runc. The sources come from the Go module proxy, and the programs go to a
# directory:
#
#   build.sh DIR
#
# It takes some minutes on two cores. It does nothing if DIR already has these versions. It
# installs nothing on the machine.
set -euo pipefail

moby=v2.0.0-beta.24 # the engine 29.8
containerd=v2.3.5
runc=v1.5.2 # Debian 12's runc does not support the namespaces that the engine 29 needs
versions="moby $moby, containerd $containerd, runc $runc with seccomp"

[ $# = 1 ] || { sed -n '2,/^set/s/^# \{0,1\}//p' "$0"; exit 2; }
mkdir -p "$1"
dir=$(realpath "$1")
if [ "$(cat "$dir/versions" 2>/dev/null)" = "$versions" ]; then exit; fi
echo "build: $versions: this takes some minutes" >&2

# program NAME MODULE PACKAGE TAGS LDFLAGS: build a program in the module cache, outside this
# project, whose go.mod must not change.
program() {
  local source
  source=$(go -C / mod download -json "$2" | sed -n 's/^\t"Dir": "\(.*\)",$/\1/p')
  GOGC=400 GOWORK=off GOFLAGS=-mod=mod go -C "$source" build -trimpath -gcflags=all=-dwarf=false -tags "$4" -ldflags "-s -w $5" -o "$dir/$1" "$3"
}

static="netgo osusergo static_build"
export CGO_ENABLED=0
program dockerd "github.com/moby/moby/v2@$moby" ./cmd/dockerd \
  "$static nri_no_wasm exclude_graphdriver_btrfs exclude_graphdriver_zfs" \
  "-X github.com/moby/moby/v2/dockerversion.Version=29.8.0-${moby#*-} -X github.com/moby/moby/v2/dockerversion.GitCommit=$moby"
program docker-proxy "github.com/moby/moby/v2@$moby" ./cmd/docker-proxy "$static" ""
for part in containerd containerd-shim-runc-v2; do
  program $part "github.com/containerd/containerd/v2@$containerd" ./cmd/$part \
    "$static no_btrfs no_devmapper no_zfs no_cri no_aufs" \
    "-X github.com/containerd/containerd/v2/version.Version=${containerd#v}"
done
# runc needs cgo to enter namespaces. BuildKit needs its seccomp support.
CGO_ENABLED=1 program runc "github.com/opencontainers/runc@$runc" . \
  "$static seccomp urfave_cli_no_docs" "-extldflags -static -X main.version=${runc#v}"
echo "$versions" >"$dir/versions"
