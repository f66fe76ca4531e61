#!/usr/bin/env bash
# host: does inside a host of the lab what NVIDIA's kernel modules, packages and services do. Its
# arguments are a function of this file and that function's arguments. mounts.sh has prepared /run/lab.
set -euo pipefail
shopt -s nullglob
[ -d /run/lab/upper ] || { echo "host: this is not a host of the lab with cards" >&2; exit 1; }

libs=/usr/lib/$(uname -m)-linux-gnu
# No driver of the kernel can have a major number above 511.
uvm_major=600 caps_major=601
export FAKE_NVML=/run/lab/host/gpus

make_node() { [ -e "$1" ] || mknod -m 666 "$1" c "$2" "$3" || [ -e "$1" ]; } # the agent makes some, too

# list_cards FILE prints "UUID GPU MIG BUS MODEL" for each GPU of a file for nvml.c. MIG is - for a whole GPU.
list_cards() {
  awk -v host="$HOSTNAME" '
    function value(key, rest, otherwise) { return match($0, " " key "=" rest) ? substr($0, RSTART + length(key) + 2, RLENGTH - length(key) - 2) : otherwise }
    /^gpu/ { n = gpus++; bus[n] = value("bus", "[^ ]*", sprintf("%x", 59 + n)); print value("uuid", "[^ ]*", "GPU-" host "-" n), n, "-", bus[n], value("model", ".*", "NVIDIA TITAN Xp") }
    /^mig/ { n = value("gpu", "[^ ]*", gpus - 1); m = migs[n]++; print value("uuid", "[^ ]*", "MIG-" host "-" n "-" m), n, m, bus[n], value("model", ".*", "MIG") }' "$1"
}

# show_cards FILE creates the device files of these GPUs. It writes /run/lab/cards, with a line "UUID INDEX
# FILE…" for each card, and an nvidia-smi that lists the cards whose files it sees, in a container too:
# as with -L, or with --query-gpu=uuid only their UUIDs. Its comments are for ../cuda/cuda.c.
show_cards() {
  local uuid gpu mig bus model minor right rights files
  mkdir -p /proc/driver/nvidia{,-caps} /dev/nvidia-caps
  cat >/run/lab/smi.new <<'SMI'
#!/bin/sh
card() { [ ! -e "$1" ] || case $query in --query-gpu=uuid) echo "$2" ;; *) echo "$3 (UUID: $2)" ;; esac; }
query=$1
SMI
  while read -r uuid gpu mig bus model; do
    make_node "/dev/nvidia$gpu" 195 "$gpu"
    files=("/dev/nvidia$gpu")
    if [ "$mig" = - ]; then
      echo "$uuid $gpu ${files[*]}"
      model="GPU $gpu: $model"
    else
      minor=$((16 * gpu + 2 * mig + 3)) rights=/proc/driver/nvidia/capabilities/gpu$gpu/mig
      mkdir -p "$rights/gi$((mig + 1))/ci0"
      for right in "gi$((mig + 1))"/{,ci0/}access; do
        echo "DeviceFileMinor: $minor" >"$rights/$right"
        echo "gpu$gpu/$right $minor" >&3
        files+=("/dev/nvidia-caps/nvidia-cap$minor")
        make_node "${files[-1]}" $caps_major $((minor++))
      done
      echo "$uuid $gpu:$mig ${files[*]}"
      model="  $model Device $mig:"
    fi
    printf 'card %q %q %q\n' "${files[-1]}" "$uuid" "$model" >>/run/lab/smi.new
    echo "# device ${files[-1]} $uuid $gpu ${mig/-/-1} $bus" >>/run/lab/smi.new
  done < <(list_cards "$1") >/run/lab/cards.new 3>/proc/driver/nvidia-caps/mig-minors
  sed -n 's/^libcuda /# &/p' "$1" >>/run/lab/smi.new
  mv /run/lab/cards.new /run/lab/cards
  cat /run/lab/smi.new >/run/lab/nvidia-smi # in place, because containers have it mounted
  chmod +x /run/lab/nvidia-smi
  [ ! -e /usr/bin/nvidia-smi ] || cat /run/lab/smi.new >/usr/bin/nvidia-smi
}

# load_driver does what is done at boot, once the driver is installed.
load_driver() {
  local version name
  version=$(sed -n 's/^driver //p' $FAKE_NVML)
  for name in libnvidia-ml libcuda; do
    cp "/run/lab/host/../$name.so.1" "$libs/$name.so.${version:=550.54.15}"
    ln -sf "$name.so.$version" "$libs/$name.so.1"
  done
  make_node /dev/nvidiactl 195 255
  make_node /dev/nvidia-modeset 195 254
  load_uvm $uvm_major
  printf '#!/bin/sh\nexec /run/lab/host.sh need_uvm\n' | install /dev/stdin /usr/bin/nvidia-modprobe
  start_persistenced
}

# load_uvm MAJOR|none. An agent that runs loads the module again within seconds.
load_uvm() { { flock 8; replace_uvm "$1"; } 8>/run/lab/uvm.lock; }
need_uvm() { { flock 8; grep -q nvidia-uvm /run/lab/devices || replace_uvm $uvm_major; } 8>/run/lab/uvm.lock; }
replace_uvm() {
  local modules="195 nvidia\n195 nvidia-modeset\n195 nvidiactl\n$caps_major nvidia-caps"
  [ "$1" = none ] || modules+="\n$1 nvidia-uvm"
  sed "1a $modules" /run/lab/devices.kernel >/run/lab/devices # first, or the agent puts the old files back
  rm -f /dev/nvidia-uvm{,-tools}
  if [ "$1" != none ]; then
    make_node /dev/nvidia-uvm "$1" 0
    make_node /dev/nvidia-uvm-tools "$1" 1
  fi
}

start_persistenced() {
  mkdir -p /run/nvidia-persistenced
  stop_persistenced
  /usr/bin/python3 -Sc 'import socket; socket.socket(socket.AF_UNIX).bind("/run/nvidia-persistenced/socket")'
}
stop_persistenced() { rm -f /run/nvidia-persistenced/socket; }

remove_driver() {
  rm -rf /dev/nvidia* /proc/driver/nvidia* /run/nvidia-persistenced /etc/cdi/* /usr/bin/nvidia-{smi,modprobe} "$libs"/lib{nvidia-ml,cuda}.so*
  cat /run/lab/devices.kernel >/run/lab/devices
}

# install_toolkit KIND
install_toolkit() {
  local file config=/etc/nvidia-container-runtime
  rm -rf /usr/bin/nvidia-{ctk,cdi-hook,container-*,smi} /usr/lib/systemd/system/nvidia-cdi-refresh.service $config /{etc,run}/cdi/nvidia.yaml
  [ "$1" != none ] || return 0
  ln -s /run/lab/cli.sh /usr/bin/nvidia-container-cli
  [ "$1" != hook ] || { ln -s /run/lab/hook.sh /usr/bin/nvidia-container-runtime-hook; return; }

  ln -s /run/lab/toolkit/nvidia-{ctk,cdi-hook,container-runtime,container-runtime-hook} /usr/bin/
  install -D -m 644 {/run/lab/toolkit,/usr/lib/systemd/system}/nvidia-cdi-refresh.service
  cp /run/lab/nvidia-smi /usr/bin/
  mkdir -p $config /etc/cdi
  nvidia-ctk --quiet config --output $config/config.toml --set "nvidia-container-runtime.mode=${1/current/auto}"
  [ "$1" = csv ] || return 0
  mkdir $config/host-files-for-container.d
  for file in /dev/nvidia[0-9c]*; do echo "dev, $file"; done >$config/host-files-for-container.d/devices.csv
  for file in /usr/bin/nvidia-smi "$libs"/lib{nvidia-ml,cuda}.so.*.*; do echo "lib, $file"; done >$config/host-files-for-container.d/drivers.csv
}

# describe_cards FILE
describe_cards() {
  local mode=auto hook=/usr/bin/nvidia-cdi-hook said
  [ -e $hook ] || hook=/run/lab/toolkit/nvidia-cdi-hook
  [ ! -d /etc/nvidia-container-runtime/host-files-for-container.d ] || mode=csv
  said=$(/run/lab/toolkit/nvidia-ctk cdi generate --mode $mode --nvidia-cdi-hook-path $hook --output "$1" 2>&1) || { echo "$said" >&2; exit 1; }
}

"$@"
