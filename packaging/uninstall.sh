#!/bin/sh
# uninstall.sh: removes what "make install" has installed, and no data. Without DESTDIR, it first stops the agent and hands
# its containers back to plain docker. PREFIX, DESTDIR and UNITS are as for install.sh.
set -eu
here=$(dirname "$0")
root=${DESTDIR:-}
prefix=${PREFIX-/usr/local}
units=$root${UNITS:-/etc/systemd/system}
program=$root$prefix/bin/ddocker
share=$root$prefix/share
clients=$root/usr/share/ddocker/clients

die() { echo "uninstall: $*" >&2; exit 1; }
is_packaged() { dpkg-query -S "$1" >/dev/null 2>&1 || rpm --quiet -qf "$1" 2>/dev/null; }
unit_starts() { grep -qsE "^ExecStart=(.* )?[-+!\"]*$1/ddocker\"?( |\$)" "$units/ddocker.service"; }
# The units may start an installation with another prefix.
has_units() { unit_starts "$prefix/bin"; }

[ -e "$program" ] || has_units || { echo "Nothing is installed at $program. If ddocker is elsewhere, name its PREFIX."; exit 0; }
! is_packaged "$program" || die "$program belongs to a package: remove it with the package manager"
[ ! -e "$units/ddocker.service" ] || unit_starts '/[^ ]*' ||
  die "$units/ddocker.service starts the agent through another program: stop it, run \"ddocker dismantle\", move that unit away, and try again"

if has_units; then
  [ -n "$root" ] || [ "$(id -u)" = 0 ] || die "run this as root"
  # A later installation needs the edits to find the agent's data.
  sh "$here/keep-edits.sh" "$units" "$here" "$prefix/bin/ddocker"
  if [ -z "$root" ]; then
    if [ -d /run/systemd/system ]; then systemctl stop ddocker.socket ddocker.service; fi
    [ ! -e "$program" ] || "$program" dismantle || die "nothing was removed, because the containers may still need ddocker"
  fi
  # No reload follows: it takes the GPUs from some containers.
  rm -f "$units"/*.wants/ddocker.service "$units"/*.wants/ddocker.socket "$units/ddocker.socket" "$units/ddocker.service"
  if [ -d "$clients" ] && ! is_packaged "$clients"; then
    rm -r "$clients"
    rmdir --ignore-fail-on-non-empty "${clients%/*}"
  fi
fi

rm -f "$share/man/man1/ddocker.1" "$share"/man/man1/ddocker-*.1 "$share/bash-completion/completions/ddocker" \
  "$share/zsh/site-functions/_ddocker" "$share/fish/vendor_completions.d/ddocker.fish" "$program"
echo "Removed $program with its manual pages and completions."

for path in "$root/var/lib/ddocker" "$root/etc/ddocker" "$root/etc/default/ddocker" "$units"/ddocker.* \
  "$root/etc/cdi/ddocker.json" "$root/etc/tmpfiles.d/ddocker.conf"; do
  [ ! -e "$path" ] || echo "Kept $path"
done
[ -n "$root" ] || ! getent group ddocker >/dev/null || echo "Kept the group ddocker"
echo "docs/admin/install.md#uninstall says what needs them."
