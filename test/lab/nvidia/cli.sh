#!/usr/bin/env bash
# cli: stands in for nvidia-container-cli, a C program that needs the real driver. The old hook calls it
# before a container starts. It gives the container the device files of its GPUs, the driver's
# libraries and nvidia-smi, and writes a line to hI/hook.log. It checks no --require.
set -euo pipefail
shopt -s nullglob

for arg; do
  case $arg in
    --device=*) wanted=${arg#*=} ;;
    --pid=*) pid=${arg#*=} ;;
    --load-kmods) /run/lab/host.sh need_uvm ;;
  esac
done
root=$arg

files=(/dev/nvidiactl /dev/nvidia-uvm*)
for card in ${wanted//,/ }; do
  [ "$card" != none ] || continue
  found=$(awk -v card="$card" '$1 == card || $2 "" == card || card == "all" { $1 = $2 = ""; print }' /run/lab/cards)
  [ -n "$found" ] || { echo "nvidia-container-cli: device error: $card: unknown device" >&2; exit 1; }
  # shellcheck disable=SC2206
  files+=($found)
done

# With cgroup v1 the devices are allowed without the engine's knowledge, as by the real program.
group=$(sed -n 's/^[0-9]*:devices://p' "/proc/$pid/cgroup")
[ -z "$group" ] || stat -c 'c %Hr:%Lr rw' "${files[@]}" | while read -r rule; do echo "$rule" >"/sys/fs/cgroup/devices$group/devices.allow"; done

# shellcheck disable=SC2016
nsenter --target "$pid" --mount bash -ec '
  root=$1 libs=/usr/lib/$(uname -m)-linux-gnu; shift
  give() { [ -e "$root$2" ] || : >"$root$2"; mount -n --bind "$1" "$root$2"; }
  cp -an --parents "$@" "$root"
  mkdir -p "$root/usr/bin" "$root$libs"
  give /run/lab/nvidia-smi /usr/bin/nvidia-smi
  for file in "$libs"/lib{nvidia-ml,cuda}.so.*.*; do
    give "$file" "$file"
    ln -sf "${file##*/}" "$root${file%.so.*}.so.1"
  done' cli "$root" $(printf '%s\n' "${files[@]}" | sort -u)
echo "$(grep -om1 '[0-9a-f]\{64\}' "/proc/$pid/cgroup") NVIDIA_VISIBLE_DEVICES=$wanted" >>/run/lab/host/hook.log
