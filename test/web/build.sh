#!/usr/bin/env bash
# build DIR: installs Debian's Chromium, and puts into DIR Playwright, which drives it, and axe, which
# checks contrast, labels and roles.
set -euo pipefail
missing=()
for program in chromium npm; do command -v $program >/dev/null || missing+=($program); done
if [ ${#missing[@]} -gt 0 ]; then
  flock /var/lib/apt apt-get -qq update
  DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300 install -y --no-install-recommends "${missing[@]}" fonts-inter fonts-dejavu-core
fi
mkdir -p "$1"
[ -d "$1/node_modules/axe-core" ] || npm install --silent --prefix "$1" playwright-core@1.64.1 axe-core@4.10.3
