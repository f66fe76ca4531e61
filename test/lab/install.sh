#!/usr/bin/env bash
# install: installs the Debian packages that the lab and the build need, if they are missing. If
# none is missing, it prints and changes nothing. Its arguments are more packages. With --demo, it
# leaves out what only tests need, and asks first if it has a terminal.
set -euo pipefail

die() { echo "install: $*" >&2; exit 1; }
has() { command -v "$1" >/dev/null 2>&1; }
missing=() demo=
need() { has "$1" || missing+=("$2"); }

if [ "${1:-}" = --demo ]; then demo=yes; shift; fi
has go || die "Go is missing: see https://go.dev/doc/install"

need dockerd docker.io
need ip iproute2
need iptables iptables
need nft nftables
need nsenter util-linux
need gcc gcc
need git git
[ -e /usr/include/stdlib.h ] || missing+=(libc6-dev)
[ -e /etc/ssl/certs/ca-certificates.crt ] || ! has apt-get || missing+=(ca-certificates)
# The lab's only image contains nothing but busybox, so busybox must not need any library.
{ has busybox && ! ldd "$(command -v busybox)"; } >/dev/null 2>&1 || missing+=(busybox-static)
if [ -z "$demo" ]; then
  [ -e /usr/libexec/docker/cli-plugins/docker-compose ] || need docker-compose docker-compose
  need xz xz-utils
  need bzip2 bzip2
  need curl curl
  need ssh openssh-client
  need rsync rsync
  need script bsdutils
  /usr/bin/python3 -c 'import docker' 2>/dev/null || missing+=(python3-docker)
  [ -e /usr/include/seccomp.h ] || missing+=(libseccomp-dev)
fi
for package; do
  [ "$(dpkg-query -Wf '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
done

# Suites start beside each other, and apt-get does not wait for the lock of its lists.
apt() { DEBIAN_FRONTEND=noninteractive flock --close /var/lib/apt apt-get -qq -o DPkg::Lock::Timeout=300 "$@" >&2; }

install_packages() {
  has apt-get || die "this machine has no apt-get: install your system's equivalents of these Debian packages, and try again: $*"
  [ "$(id -u)" = 0 ] || die "run this as root, which will install these packages: $*"
  echo "install: apt-get will install these packages, and they stay installed: $*" >&2
  if [ -n "$demo" ] && [ -t 0 ]; then
    read -rp 'Continue? [y/N] ' answer
    [[ $answer = [yY]* ]] || die "cancelled"
  fi
  apt update
  apt install -y --no-install-recommends "$@"
}

[ ${#missing[@]} = 0 ] || install_packages "${missing[@]}"
# Newer releases of Debian have the docker command in a package of its own.
has docker || install_packages docker-cli
