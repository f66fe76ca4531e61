# The beginning of every script of the deb and the rpm.
set -e

systemd_runs() { [ -d /run/systemd/system ]; }

# A reload takes the GPUs from some containers. systemd needs none for a unit that it has not read yet.
reload_units() {
  if systemd_runs && systemctl show -p NeedDaemonReload --value ddocker.service ddocker.socket | grep -qx yes; then
    systemctl daemon-reload || true
  fi
}

# systemd tells a changed unit by its time, and every package brings another time. So the units that are replaced
# are kept until date_units has compared them.
former=/run/ddocker-former-units
package_units() { for file in /lib/systemd/system/ddocker.service /lib/systemd/system/ddocker.socket; do [ ! -f $file ] || echo $file; done; }

keep_units() {
  systemd_runs || return 0
  mkdir -p $former
  for file in $(package_units); do [ -e "$former/${file##*/}" ] || cp -p "$file" $former; done
}

date_units() {
  [ -d $former ] || return 0
  for file in $(package_units); do
    old=$former/${file##*/}
    if cmp -s "$old" "$file"; then touch -r "$old" "$file"; elif [ -e "$old" ]; then touch "$file"; fi
  done
  rm -r $former
}

# A unit from "make install" or "ddocker setup" hides that of the package. Its agent and its data
# are not the package's.
hidden() { grep -s '^ExecStart=' /etc/systemd/system/ddocker.service | grep -qv '=/usr/bin/ddocker'; }

advise_change_over() {
  etc=/etc/systemd/system
  other=$(sed -nE 's|^ExecStart=(/[[:alnum:]/._-]*/ddocker) .*|\1|p' $etc/ddocker.service | tail -1)
  echo "Another installation of ddocker hides this package. To use the package, with the same data, run as root:"
  echo "  /usr/share/ddocker/keep-edits.sh $etc /lib/systemd/system /usr/bin/ddocker &&"
  [ -z "$other" ] || [ "$(realpath -m "$other")" = /usr/bin/ddocker ] || echo "  rm -f $other &&"
  echo "  rm -f $etc/ddocker.service $etc/ddocker.socket &&"
  echo "  systemctl reenable ddocker && systemctl restart ddocker"
  [ -n "$other" ] || echo "Its unit starts the agent through another program: make sure that it runs /usr/bin/ddocker."
}

# At a purge the package's own files and agent are gone. What is still there is another installation's.
other_installation() {
  for file in /etc/systemd/system/ddocker.service /usr/bin/ddocker /usr/local/bin/ddocker; do
    if [ -f $file ]; then echo "$file exists"; return; fi
  done
  running_agent
}

running_agent() {
  find -H /var/lib/ddocker -maxdepth 3 -type f -name lock ! -exec flock -n {} true \; -printf 'an agent holds %p' -quit 2>/dev/null || true
}

purge() {
  sign=$(other_installation)
  if [ -n "$sign" ]; then
    echo "/var/lib/ddocker, /etc/ddocker and /etc/default/ddocker stay for another installation of ddocker: $sign."
  else
    rm -rf /var/lib/ddocker /etc/ddocker /etc/default/ddocker || true # a mount point stays, empty
  fi
}

installed() {
  getent group ddocker >/dev/null || groupadd --system ddocker
  # No conffile: "ddocker setup" edits it, and another installation may own it.
  [ -e /etc/default/ddocker ] || install -D -m 600 /usr/share/ddocker/default /etc/default/ddocker
  date_units
  reload_units
  if hidden; then
    advise_change_over
  elif ! systemd_runs || [ -n "${DDOCKER_SETUP:-}" ]; then
    : # "ddocker setup" chooses the moment of the restart
  elif systemctl -q is-active ddocker.service; then
    units restart ddocker.service || echo "The agent does not start: see journalctl -u ddocker" >&2
  elif [ -d /var/lib/ddocker/tls ]; then
    echo "This machine is a host of a cluster. To start its agent: systemctl enable --now ddocker"
  else
    echo "No agent was started. Run \"ddocker setup info.json\", or see /etc/default/ddocker."
  fi
}

removing() {
  if hidden; then return; fi
  if systemd_runs; then units stop ddocker.socket ddocker.service || true; fi
  [ -n "$(running_agent)" ] || /usr/bin/ddocker dismantle ||
    echo 'Plain docker may not start all containers. To repair that, install ddocker again and run "ddocker dismantle".' >&2
  rm -f /etc/systemd/system/*.wants/ddocker.service /etc/systemd/system/*.wants/ddocker.socket
}

units() { # Debian lets the administrator forbid this
  if [ -x /usr/sbin/policy-rc.d ] && command -v deb-systemd-invoke >/dev/null; then
    deb-systemd-invoke "$@"
  else
    systemctl "$@"
  fi
}

