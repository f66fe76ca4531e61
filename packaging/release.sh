#!/usr/bin/env bash
# release.sh DIRECTORY: writes the packages, the clients and SHA256SUMS of the present commit. Run it by "make release",
# which sets VERSION, ARCHS and SYSTEMS.
set -euo pipefail
umask 022
cd "$(dirname "$0")/.."
out=$1
die() { echo "release: $*" >&2; exit 1; }

changes=$(git status --porcelain --untracked-files=normal)
[ -z "$changes" ] || die "commit or remove these changes first, so that the release is what its commit says:"$'\n'"$changes"
[ "$(git rev-parse --is-shallow-repository)" = false ] || die "packages are numbered by the count of commits: git fetch --unshallow"

rm -rf "$out.new"
trap 'rm -rf "$out.new"' EXIT
make --no-print-directory packages PACKAGES="$out.new"
for arch in $ARCHS; do # "make packages" goes on without a compiler
  [ -e "$out.new/ddocker_${VERSION}_$arch.deb" ] || die "there is no package for $arch: install its compiler, as named above"
done

for system in $SYSTEMS; do
  for client in "bin/clients/$system"/ddocker*; do
    cp "$client" "$out.new/ddocker-client_${VERSION}_$system${client##*/ddocker}"
  done
done
(cd "$out.new" && sha256sum -- ddocker* >SHA256SUMS)

rm -rf "$out"
mv "$out.new" "$out"
echo "Release $VERSION is in $out:"
ls "$out"
