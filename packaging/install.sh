#!/bin/sh
# install.sh PROGRAM: installs ddocker with its units, manual pages and completions, and starts
# nothing. "make install", "make packages" and "ddocker setup" use it.
#
# PREFIX and DESTDIR are as usual. UNITS is the directory of the units. NATIVE is a ddocker that runs
# on this machine, if PROGRAM is for another architecture.
set -eu
umask 022
here=$(dirname "$0")
root=${DESTDIR:-}
prefix=${PREFIX-/usr/local}
units=$root${UNITS:-/etc/systemd/system}
program=$root$prefix/bin/ddocker
share=$root$prefix/share
native=${NATIVE:-$program.new}

put() { # put FILE: replace it at once with standard input
  mkdir -p "$(dirname "$1")"
  cat >"$1.new"
  if cmp -s "$1.new" "$1"; then rm "$1.new"; return; fi # systemd takes a newer file for a changed one
  sync "$1.new"
  mv -f "$1.new" "$1"
}

# A reload takes the GPUs from some containers. systemd needs none for a unit that it has not read yet.
outdated() { # outdated UNIT
  [ "$(systemctl show -p NeedDaemonReload --value "$1")" = yes ] || [ "$(systemctl show -p FragmentPath --value "$1")" != "$units/$1" ]
}

trap 'rm -f "$program.new"' EXIT
install -D -m 755 "$1" "$program.new"
"$native" man "$share/man/man1" # fails before anything is replaced if the program does not run here
"$native" completion bash | put "$share/bash-completion/completions/ddocker"
"$native" completion zsh | put "$share/zsh/site-functions/_ddocker"
"$native" completion fish | put "$share/fish/vendor_completions.d/ddocker.fish"
sh "$here/keep-edits.sh" "$units" "$here" "$prefix/bin/ddocker"
for name in ddocker.service ddocker.socket; do sed "s|/usr/local|$prefix|" "$here/$name" | put "$units/$name"; done
[ -e "$root/etc/default/ddocker" ] || install -D -m 600 "$here/default" "$root/etc/default/ddocker"
sync "$program.new"
mv -f "$program.new" "$program"
if [ -z "$root" ]; then
  getent group ddocker >/dev/null || groupadd --system ddocker
  if [ -d /run/systemd/system ] && { outdated ddocker.service || outdated ddocker.socket; }; then systemctl daemon-reload; fi
fi
