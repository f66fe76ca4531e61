#!/usr/bin/env bash
# Prints the packages with files that differ from HEAD or are untracked. In a clean tree it prints those of the last commit.
# A file that is in no package, such as test data, counts for the nearest package above it, and a page for test/docs.
# The scripts in test and packaging count for test/house. A package brings its directory blackbox along.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
files=$(git diff --name-only --no-renames HEAD; git ls-files --others --exclude-standard)
[ -n "$files" ] || files=$(git show --name-only --no-renames --first-parent --format= HEAD)
while read -r file; do
  dir=$(dirname "./${file%%/testdata/*}/.")
  [[ $file != *.md ]] || dir=./test/docs
  [[ $file != packaging/* && ${file%/*} != test ]] || dir=./test/house
  until [ "$dir" = . ] || compgen -G "$dir/*.go" >/dev/null; do dir=$(dirname "$dir"); done
  echo "ddocker${dir#.}"
  [ ! -d "$dir/blackbox" ] || echo "ddocker${dir#.}/blackbox"
done <<<"$files" | sort -u
