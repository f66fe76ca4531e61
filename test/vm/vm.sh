#!/usr/bin/env bash
# vm: machines with a stock Debian 12, from the image that image.sh has built into bin/vm. They are
# emulated in software, in a network namespace that has no route out. Guest I is gI, at 10.88.200.I.
#
#   vm.sh up I…           start the guests that are off, and wait until all have booted
#   vm.sh ssh USER I CMD… run CMD on guest I; without CMD, a shell
#   vm.sh exec CMD…       run CMD on this machine, at 10.88.200.254 and .253, where "ssh gI" works
#   vm.sh off I…          pull the plugs; "up" starts the guests again with the disks that they have
#   vm.sh halt I          shut guest I down cleanly, and wait until it is off
#   vm.sh down            stop the guests, and remove all but the image
#   vm.sh hold            go down when standard input ends, so that nothing can be left behind
#
# bin/vm/guests/gI/console.log has a guest's console. Needs root and /dev/net/tun.
set -euo pipefail

image=$(realpath -m "$(dirname "${BASH_SOURCE[0]}")/../../bin/vm")
dir=$image/guests
net=10.88.200
ns=ddocker-vm-$(cksum <<<"$dir" | cut -d' ' -f1) # each clone has its own
sockets=/run/$ns # the path of a socket must be short
patience=1200    # seconds that a guest may take to start or to end

die() { echo "vm: $*" >&2; exit 1; }
running() { grep -qsaF "$dir/g$1/disk" "/proc/$(cat "$dir/g$1/pid" 2>/dev/null || echo 0)/cmdline"; }
stopped() { ! running "$1"; }
inside() { ip netns exec "$ns" env PATH="$dir/bin:$PATH" "$@"; }

# A login takes seconds in emulation, so all commands of a user share one.
login() {
  local to=$1@g$2; shift 2
  inside ssh -o ControlMaster=auto -o ControlPersist=yes -o "ControlPath=$sockets/$to" "$to" "$@"
}
hang_up() {
  local socket
  for socket in "$sockets"/*@g"$1"; do ssh -F none -S "$socket" -O exit "g$1" 2>/dev/null || rm -f "$socket"; done
}

wire() {
  [ ! -e "/run/netns/$ns" ] || return 0
  mkdir -p "$dir/bin" "$sockets"
  {
    seq 9 | sed "s/.*/Host g&\n HostName $net.&/"
    printf '%s\n' 'Host *' "IdentityFile \"$image/key\"" 'IdentitiesOnly yes' 'StrictHostKeyChecking no' 'LogLevel ERROR' \
      'UserKnownHostsFile /dev/null' 'ConnectTimeout 120' 'ServerAliveInterval 60' \
      'KexAlgorithms curve25519-sha256' # the default takes seconds in emulation
  } >"$dir/ssh_config"
  printf '#!/bin/sh\nexec %q -F %q "$@"\n' "$(command -v ssh)" "$dir/ssh_config" >"$dir/bin/ssh"
  chmod +x "$dir/bin/ssh"
  ip netns add "$ns"
  ip -n "$ns" link set lo up
  ip -n "$ns" link add br0 up type bridge
  ip -n "$ns" addr add "$net.254/24" dev br0
  ip -n "$ns" addr add "$net.253/24" dev br0
}

# With random addresses, qemu would translate the code of a program again for each process. Without
# the TSC, each look at the clock would go to an emulated device. With cache=unsafe, what a guest has
# written still outlives its qemu.
start() {
  local g=$dir/g$1
  mkdir -p "$g"
  [ -e "$g/disk" ] || qemu-img create -q -f qcow2 -F raw -b "$image/image" "$g/disk"
  ip -n "$ns" link show "tap$1" >/dev/null 2>&1 || ip -n "$ns" tuntap add "tap$1" mode tap
  ip -n "$ns" link set "tap$1" master br0 up
  inside qemu-system-x86_64 -accel tcg -machine q35 -smp 2 -m 2048 \
    -nodefaults -display none -chardev "file,id=console,path=$g/console.log,append=on" -serial chardev:console \
    -kernel "$image/vmlinuz" -initrd "$image/initrd.img" \
    -append "root=/dev/vda console=ttyS0 quiet norandmaps mitigations=off no_timer_check tsc=reliable systemd.hostname=g$1 systemd.default_timeout_start_sec=$patience systemd.mask=serial-getty@ttyS0.service" \
    -drive "file=$g/disk,if=virtio,cache=unsafe" -device virtio-rng-pci \
    -netdev "tap,id=net,ifname=tap$1,script=no,downscript=no" -device "virtio-net-pci,netdev=net,mac=52:54:00:00:00:0$1,romfile=" \
    -daemonize -pidfile "$g/pid"
}

await() { # await I WHAT CMD…
  local i=$1 what=$2 end=$((SECONDS + patience)); shift 2
  until "$@" </dev/null; do
    [ $SECONDS -lt $end ] || die "g$i did not $what: see $dir/g$i/console.log"
    sleep 1
  done
}

booted() {
  running "$1" || die "g$1 is off: see $dir/g$1/console.log"
  [[ $(login root "$1" systemctl is-system-running --wait 2>/dev/null) =~ running|degraded ]]
}

up() {
  local i
  [ -e "$image/recipe" ] || die "there is no image: test/vm/image.sh bin/vm"
  wire
  for i; do running "$i" || start "$i"; done
  for i; do await "$i" start booted "$i"; done
}

off() {
  local i
  for i; do stopped "$i" || kill -KILL "$(<"$dir/g$i/pid")"; done
  for i; do await "$i" end stopped "$i"; hang_up "$i"; done
}

halt() {
  login root "$1" systemctl poweroff </dev/null || [ $? = 255 ] # the connection may end first
  await "$1" "shut down" stopped "$1"
  hang_up "$1"
}

down() {
  off {1..9}
  rm -rf "$dir" "$sockets"
  [ ! -e "/run/netns/$ns" ] || ip netns del "$ns"
}

hold() {
  trap down EXIT
  trap 'exit 1' HUP INT TERM
  read -r || true
}

case "${1:-}" in
  down | hold) "$1" ;;
  up | off | halt) [ $# -ge 2 ] || die "$1 needs a number"; "$@" ;;
  ssh) [ $# -ge 3 ] || die "ssh needs a user and a number"; shift; login "$@" ;;
  exec) shift; exec ip netns exec "$ns" env PATH="$dir/bin:$PATH" "$@" ;;
  *) sed -n '2,/^set/s/^# \{0,1\}//p' "$0"; exit 2 ;;
esac
