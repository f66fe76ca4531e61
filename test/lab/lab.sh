#!/usr/bin/env bash
# lab: several machines on one Linux machine, each with its own address, host name, processes and
# real Docker Engine. A cluster can be run and broken here.
#
#   lab.sh up N            start hosts h1..hN at 10.88.0.1..N, each with an engine
#   lab.sh image           load the small image busybox:latest into every engine
#   lab.sh used [N]        like up and image, and give h1 to h3 a past: used.sh describes it
#   lab.sh agents          create one cluster of all hosts: h1 founds it, the others join
#   lab.sh aged [N [M [K]]]
#                          age the running cluster to N (1000) edited submits, M (3000) ended
#                          members in all, and K (0) other images a host: aged.sh describes it
#   lab.sh agent I [FLAG…] start ddocker agent on host I, with additional flags
#   lab.sh halt I [SIG]    send SIG (TERM) to host I's agent and wait until it has ended
#   lab.sh exec I CMD…     run CMD on host I: in its network, with its host name, with
#                          DOCKER_HOST set to its engine and DDOCKER_HOST to its agent
#   lab.sh inside I CMD…   like exec, and with that host's processes and mounts. A host with
#                          GPUs has its own /dev, /etc and /usr
#   lab.sh account NAME UID
#                          give all hosts this account, until down. Its home is home/NAME in the
#                          lab's directory, and bin/ddocker there is a copy that it may run
#   lab.sh cut I | mend I  unplug host I's network cable | plug it in again
#   lab.sh slow I RATE     limit the traffic into host I to RATE (400mbit), until mend
#   lab.sh narrow I RATE   like slow, and the traffic out of host I too
#   lab.sh lossy I SHARE   drop a share (0.01) of the packets into host I, until mend
#   lab.sh split I J       drop all traffic between hosts I and J, in both directions
#   lab.sh join I J        undo split
#   lab.sh deafen I J      drop what host I receives from J, but not the other direction
#   lab.sh hear I J        undo deafen
#   lab.sh move I N        give host I the address 10.88.0.N
#   lab.sh engine I SIG    send SIG to host I's engine (STOP hangs it, CONT wakes it)
#   lab.sh restart I [SIG] end host I's engine with SIG (TERM), and start it again
#   lab.sh poweroff I      shut host I down as systemd would: agent, engine, then its network
#   lab.sh poweron I       start it again: network, engine, then its agent
#   lab.sh reboot I        like poweroff and poweron, but start no agent, and lose what a
#                          boot loses in /run/cdi
#   lab.sh live I          let host I's containers outlive its engine (live-restore)
#   lab.sh small I SIZE    put the data of host I's agent on a disk of SIZE (8m), in
#                          memory; only before the agent's first start
#   lab.sh disk I SIZE [ext4]
#                          like small, but the engine starts anew on the same disk, until
#                          clean; before used and gpus. ext4 needs a loop device
#   lab.sh fill I [inodes] take the last byte, or the last inode, of either disk
#   lab.sh empty I         undo fill
#   lab.sh relocate I      move the directory of host I's engine to hI/moved, on this machine's
#                          disk, and restart the engine with that data-root; again to move it back
#   lab.sh gpus I LINE…    give host I these simulated GPUs; nvml/nvml.c describes LINE:
#                          'gpu model=TITAN Xp' 'process pid=7 gpu=0' …; the first time
#                          before the agent's first start, later at any time
#   lab.sh gpus I --report FILE [HOST]
#                          give it the GPUs of a host in a file of "ddocker doctor --report"
#   lab.sh toolkit I KIND  give that host another kind of NVIDIA's toolkit; gpus.sh describes
#                          them: current, hook, cdi, csv, none
#   lab.sh cdi I [FILE]    let nvidia-ctk describe the GPUs again, in FILE of that host
#                          (/var/run/cdi/nvidia.yaml, which is hI/cdi/nvidia.yaml outside)
#   lab.sh uvm I MAJOR     load that host's module nvidia-uvm with this major number;
#                          "none" unloads it
#   lab.sh build-toolkit   build the toolkit now, not when the first host needs it
#   lab.sh run I NAME CMD… run CMD in the background of host I; hI/NAME.pid gets its ID
#                          on that host, for "process pid="
#   lab.sh kill I NAME     end it
#   lab.sh clean           reset all hosts: no agent, container, network, volume, dataset or
#                          backup, and no image except busybox:latest
#   lab.sh down            stop and remove everything
#   lab.sh hold N          like up and image, in a free directory and network; print the
#                          directory, and go down when standard input ends, so that
#                          nothing can be left behind
#
# DDOCKER_LAB is the lab's directory (/tmp/ddocker-lab), DDOCKER_LAB_NET its network (10.88.0),
# and DDOCKER_BIN the program (bin/ddocker). Hosts have the newest engine, which
# test/engines/build.sh installs in DDOCKER_ENGINES (bin/engines). DDOCKER_LAB_ENGINES selects
# other engines: "h2=overlay2 h3=installed" gives h2 the newest one with the storage driver
# overlay2, and h3 the engine that is installed on this machine. With DDOCKER_ENGINES=installed,
# all hosts have that one. DDOCKER_LAB_DISKS gives engines a small disk, in memory: "h2=200m".
# "h2=400m,xfs" makes it a loop device with xfs (from 300m on), btrfs or ext4. "h2=50m,volumes" mounts
# this machine's large disk at the engine's directory "volumes". The two options can be combined.
# DDOCKER_LAB_CGROUP2 names hosts that have cgroup v2 even if this machine has v1 beside it: "h1 h2".
# There they have no controllers, so their containers can have no limits on cores or memory.
#
# The lab needs root, and the packages that install.sh installs. A host is held by one process,
# "init", which has its namespaces. When it is killed, the kernel ends all processes and mounts of
# the host.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
lab=${DDOCKER_LAB:-/tmp/ddocker-lab}
net=${DDOCKER_LAB_NET:-10.88.0}
bin=$(realpath -m "${DDOCKER_BIN:-$here/../../bin/ddocker}")
newest=$(realpath -m "${DDOCKER_ENGINES:-$here/../../bin/engines}")
patience=30 # seconds that an engine or an agent may take to start or to end

. "$here/gpus.sh"
. "$here/used.sh"
. "$here/aged.sh"

settle() { # read the settings of a lab that is up
  if [ -e "$lab/net" ]; then net=$(<"$lab/net"); fi
  tag=ddl-$(cut -d. -f2,3 <<<"$net" | tr . -)
}

die() { echo "lab: $*" >&2; exit 1; }
hosts() { find "$lab" -maxdepth 1 -name 'h[0-9]*' -printf '%f\n' 2>/dev/null | tr -d h | sort -n; }
init() { cat "$lab/$1/init" 2>/dev/null || die "$1 is not up: lab.sh up N"; }
engine() { echo "unix://$lab/h$1/docker.sock"; }
data_root() { if [ -d "$lab/h$1/moved" ]; then echo "$lab/h$1/moved"; else echo "$lab/h$1/data"; fi; }
address() { cat "$lab/h$1/address"; }

# await WHAT CMD…: wait until CMD succeeds, for $patience seconds at most. WHAT is for the
# message.
await() {
  local what=$1 end=$((SECONDS + patience)); shift
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || { echo "lab: $what took more than $patience s" >&2; return 1; }
    sleep 0.05
  done
}

# box NAME: create namespaces and a process that holds them; its ID goes to $lab/NAME/init. The
# box has its own /run, so that no socket or lock of an engine there affects the real one.
box() {
  local wrap=()
  mkdir -p "$lab/$1"
  if [[ " ${DDOCKER_LAB_CGROUP2:-} " = *" $1 "* && -d /sys/fs/cgroup/unified ]]; then
    # A group of its own is the root of its cgroup namespace, so that its engine changes nothing above.
    mkdir -p "/sys/fs/cgroup/unified/$tag-$1"
    # shellcheck disable=SC2016
    wrap=(sh -ec 'echo $$ >"$0/cgroup.procs"; exec "$@"' "/sys/fs/cgroup/unified/$tag-$1"
      unshare --cgroup --mount --propagation private sh -ec 'umount -nl "$0"; mount -nt cgroup2 cgroup2 "$0"; exec "$@"' /sys/fs/cgroup)
  fi
  "${wrap[@]}" unshare --net --uts --mount --pid --propagation private bash -c '
    setsid bash -c "$1" ddocker-lab-init "$2" "$3" &
    echo $! >"$3/init"' \
    box 'mount -nt proc proc /proc; mount -nt tmpfs tmpfs /run
         [ ! -d /etc/docker ] || mount -nt tmpfs tmpfs /etc/docker
         hostname "$1"; : >"$2/ready"; sleep infinity; exit' \
    "$1" "$lab/$1" </dev/null >/dev/null 2>&1 9>&-
  await "$1" test -e "$lab/$1/ready"
}

in_net() { local pid; pid=$(init "$1"); shift; nsenter --target "$pid" --net "$@"; }
in_box() { local pid; pid=$(init "$1"); shift; nsenter --target "$pid" --net --uts --mount --pid --cgroup "$@"; }

# daemon I NAME CMD…: run CMD in the background of host I. Its ID on that host goes to NAME.pid,
# its output to NAME.log. It is a child of that host's init, so that no process outside must reap
# it.
daemon() {
  local i=$1 name=$2 dir=$lab/h$1; shift 2
  # Under nohup, an engine would hand the ignored SIGHUP on to some of its exec sessions.
  # shellcheck disable=SC2016
  in_box "h$i" sh -c 'setsid sh -c "$1" "$0" "$@" &' "$dir/$name.pid" 'echo $$ >"$0"; shift; exec env --default-signal=HUP "$@"' "$@" \
    </dev/null >>"$dir/$name.log" 2>&1 9>&-
}

# signal I NAME SIG
signal() {
  local pid; pid=$(cat "$lab/h$1/$2.pid" 2>/dev/null) || return 1
  in_box "h$1" sh -c "kill -s $3 $pid" 2>/dev/null
}
gone() { ! signal "$1" "$2" 0; }

wire() { # the switch is a bridge in its own box, so that no firewall of this machine filters its traffic
  [ -e "$lab/switch/init" ] && return
  box switch
  in_net switch sysctl -qw net.bridge.bridge-nf-call-iptables=0 2>/dev/null || true
  in_net switch ip link add br0 type bridge
  in_net switch ip link set br0 up
  ip link add "$tag" type veth peer name up0 netns "$(init switch)"
  in_net switch ip link set up0 master br0 up
  ip addr add "$net.254/24" dev "$tag"
  ip link set "$tag" up
}

plug() { # connect host I to the switch
  in_net switch ip link add "v$1" type veth peer name eth0 netns "$(init "h$1")"
  in_net switch ip link set "v$1" master br0 up
  in_net "h$1" ip link set lo up
  move "$1" "$1"
}

move() {
  echo "$net.$2" >"$lab/h$1/address"
  in_net "h$1" ip addr flush dev eth0
  in_net "h$1" ip addr add "$net.$2/24" dev eth0
  in_net "h$1" ip link set eth0 up
  in_net "h$1" ip route replace unreachable default # no engine may look for a public registry
}

up() {
  local i
  [ "$(id -u)" = 0 ] || die "needs root"
  for i in dockerd docker ip iptables nsenter; do
    command -v $i >/dev/null || die "$i is missing: run $here/install.sh"
  done
  mkdir -p "$lab"; echo "$net" >"$lab/net"
  write_info
  wire
  for i in $(seq 1 "$1"); do
    [ -e "$lab/h$i/init" ] && continue
    box "h$i"
    plug "$i"
    start_engine "$i"
  done
  for i in $(seq 1 "$1"); do
    await "the engine of h$i" docker -H "$(engine "$i")" version || { tail -5 "$lab/h$i/dockerd.log" >&2; exit 1; }
  done
}

# start_engine I: start the engine that DDOCKER_LAB_ENGINES selects for the host. Otherwise start
# the one that the host had before, or the newest one.
start_engine() {
  local dir=$lab/h$1 path=$newest:$PATH which=newest one flags=()
  if [ -e "$dir/kind" ]; then which=$(<"$dir/kind"); fi
  for one in ${DDOCKER_LAB_ENGINES:-}; do
    case $one in "h$1="*) which=${one#*=} ;; esac
  done
  [ "${DDOCKER_ENGINES:-}" != installed ] || which=installed
  case $which in
    newest) ;;
    overlay2) flags+=(--feature containerd-snapshotter=false) ;;
    installed) path=$PATH ;;
    *) die "h$1=$which: an engine is newest, overlay2 or installed" ;;
  esac
  echo "$which" >"$dir/kind"
  [ "$which" = installed ] || [ -x "$newest/dockerd" ] || die "$newest/dockerd is missing: run test/engines/build.sh $newest"
  [ "$which" = installed ] || has_driver "$1" || flags+=(--cdi-spec-dir "$dir/cdi")
  if has_runtime "$1"; then flags+=(--add-runtime nvidia=nvidia-container-runtime); fi
  [ -e "$dir/daemon.json" ] || echo '{}' >"$dir/daemon.json"
  small_disk "$1"
  daemon "$1" dockerd env -u TMPDIR PATH="$dir/bin:$path" FAKE_NVML="$dir/gpus" dockerd --config-file "$dir/daemon.json" --host "$(engine "$1")" \
    --data-root "$(data_root "$1")" --exec-root "$dir/exec" --pidfile "$dir/exec/dockerd.pid" \
    --exec-opt native.cgroupdriver=cgroupfs --cgroup-parent "/$tag-h$1" "${flags[@]}"
}

# Every host sees all cores of this machine, so the types are small and nothing is reserved for
# the system.
write_info() {
  cat >"$lab/info.json" <<'JSON'
{
  "type": {
    "1 CPU, 1 GB": [1, 1, ""],
    "2 CPUS, 1 GB": [2, 1, ""],
    "1 CPU, 1 GB, 1 TITAN XP": [1, 1, "TITAN Xp"],
  },
  "buffer": {"cpu": 0, "mem": 0},
  "start_port_num": 25000,
  "additional_options": []
}
JSON
}

image() {
  local root=$lab/image
  mkdir -p "$root/bin" "$root/tmp"
  cp "$(command -v busybox)" "$root/bin/busybox"
  local name
  for name in cat dd echo env false hostname id kill ls nc ps sh sleep stty touch true; do
    ln -s busybox "$root/bin/$name"
  done
  printf '#!/bin/sh\nexec /bin/sh "$@"\n' >"$root/bin/bash"
  chmod +x "$root/bin/bash"
  local first i; first=$(engine "$(hosts | head -1)")
  tar -C "$root" -c . | docker -H "$first" import -c 'CMD ["/bin/sh"]' - busybox:latest >/dev/null
  rm -rf "$root"
  docker -H "$first" save busybox:latest >"$lab/busybox.tar"
  for i in $(hosts); do docker -H "$(engine "$i")" load -qi "$lab/busybox.tar" >/dev/null; done
}

# enter replaces this process by the command, so that killing the process kills the command.
enter() {
  local i=$1 pid; shift; pid=$(init "h$i")
  exec nsenter --target "$pid" --net --uts env PATH="$(dirname "$bin"):$PATH" \
    DOCKER_HOST="$(engine "$i")" DDOCKER_HOST="unix://$lab/h$i/ddocker.sock" "$@" 9>&-
}

inside() {
  local i=$1 pid; shift; pid=$(init "h$i")
  enter "$i" nsenter --target "$pid" --mount --pid --cgroup env PATH="/run/lab/typed:$(dirname "$bin"):$PATH" FAKE_NVML="$lab/h$i/gpus" "$@"
}

agent() {
  local i=$1 dir=$lab/h$1 at; shift
  at=$(address "$i"):7722
  [ -x "$bin" ] || die "$bin is missing: make build"
  rm -f "$dir/agent.pid"
  daemon "$i" agent env PATH="$dir/bin:$PATH" LD_LIBRARY_PATH="$dir/lib" FAKE_NVML="$dir/gpus" "$bin" agent --name "h$i" --listen "$at" --advertise "$at" \
    --data-dir "$dir/state" --socket "$dir/ddocker.sock" --docker-host "$(engine "$i")" \
    --config "$lab/info.json" "$@"
  await "the agent of h$i" answers_or_ended "$i" && ! gone "$i" agent ||
    { tail -5 "$dir/agent.log" >&2; die "the agent of h$i did not start"; }
}
answers_or_ended() {
  [ ! -L "$lab/h$1/ddocker.sock" ] && docker -H "unix://$lab/h$1/ddocker.sock" version || { [ -s "$lab/h$1/agent.pid" ] && gone "$1" agent; }
}

agents() {
  local i token jobs=()
  agent 1
  for i in $(hosts | tail -n +2); do
    if in_box "h$i" test -e "$lab/h$i/state/tls"; then
      agent "$i" &
    else
      token=${token:-$(enter 1 "$bin" token)}
      agent "$i" --join "$(address 1)" --token "$token" &
    fi
    jobs+=($!)
  done
  for i in "${jobs[@]}"; do wait "$i"; done
}

account() {
  local i
  if [ ! -e "$lab/passwd" ]; then # the hosts get a copy, so that this machine's own file stays as it is
    awk -F: '$3 < 1000 || $1 == "nobody"' /etc/passwd >"$lab/passwd" # a person here may have the same name
    for i in $(hosts); do in_box "h$i" mount -n --bind "$lab/passwd" /etc/passwd; done
    install -D "$bin" "$lab/bin/ddocker"
  fi

  echo "$1:x:$2:$2::$lab/home/$1:/bin/bash" >>"$lab/passwd"
  install -d -m 750 -o "$2" -g "$2" "$lab/home/$1"
}

halt() {
  signal "$1" agent "${2:-TERM}" || return 0
  await "the end of h$1's agent" gone "$1" agent
}

# restart ends and starts an engine. Its containerd ends with it, a moment later.
restart() { stop_engine "$@"; resume_engine "$1"; }
stop_engine() {
  signal "$1" dockerd CONT || true
  signal "$1" dockerd "${2:-TERM}" && await "the end of h$1's engine" gone "$1" dockerd
  await "the end of h$1's containerd" no_containerd "$1"
  rm -f "$lab/h$1/exec/dockerd.pid"
}
resume_engine() {
  start_engine "$1"
  await "the engine of h$1" docker -H "$(engine "$1")" version
}
no_containerd() { ! in_box "h$1" sh -c "kill -0 \$(cat $lab/h$1/exec/containerd/containerd.pid)" 2>/dev/null; }

poweroff() {
  halt "$1"
  signal "$1" dockerd TERM && await "the end of h$1's engine" gone "$1" dockerd
  in_net switch ip link set "v$1" down
}
poweron() { mend "$1"; restart "$1"; agent "$1"; }
reboot() {
  poweroff "$1"
  find "$lab/h$1/cdi" -type f ! -name nvidia.yaml -delete 2>/dev/null || true # the toolkit writes its own file at boot
  mend "$1"
  restart "$1"
}

live() {
  sed -i 's/^{"live-restore": true, /{/; s/^{/{"live-restore": true, /; s/, }$/}/' "$lab/h$1/daemon.json"
  signal "$1" dockerd HUP
  await "live-restore on h$1" lives_on "$1"
}
lives_on() { [ "$(docker -H "$(engine "$1")" info -f '{{.LiveRestoreEnabled}}')" = true ]; }

small() {
  mkdir -p "$lab/h$1/state"
  in_box "h$1" mount -nt tmpfs -o "size=$2,mode=700" tmpfs "$lab/h$1/state"
}

disk() {
  local dir=$lab/h$1 inodes=5000
  stop_engine "$1"
  mkdir -p "$dir"/{disk,state}
  if [ "${3:-}" = ext4 ]; then
    in_box "h$1" sh -ec "mkfs.ext4 -q -b 4096 -N $inodes /run/disk $2 >/dev/null; mount -no loop /run/disk $dir/disk; rm /run/disk"
  else
    in_box "h$1" mount -nt tmpfs -o "size=$2,nr_inodes=$inodes" small-disk "$dir/disk"
  fi
  in_box "h$1" sh -ec "cd $dir; for part in data state; do mkdir -m 700 disk/\$part; mount -n --bind disk/\$part \$part; done"
  resume_engine "$1"
  docker -H "$(engine "$1")" load -qi "$lab/busybox.tar" >/dev/null
}
remove_disk() {
  [ -d "$lab/h$1/disk" ] || return 0
  empty "$1"
  await "the removal of h$1's containers" remove_containers "$1"
  stop_engine "$1"
  in_box "h$1" umount -nl "$lab/h$1"/{data,state,disk}
  rmdir "$lab/h$1/disk"
  resume_engine "$1"
}

fill() {
  local dir=$lab/h$1/state
  in_box "h$1" mountpoint -q "$dir" || die "h$1 has no small disk: lab.sh disk $1 SIZE"
  if [ "${2:-}" = inodes ]; then
    in_box "h$1" sh -c "seq -f $dir/ballast-$RANDOM-%.0f \$(stat -fc %d $dir) | xargs -r touch 2>/dev/null; true"
  else # in ever smaller pieces, because a file grows by whole blocks
    in_box "h$1" sh -c "for bs in 65536 4096 512 1; do dd if=/dev/zero bs=\$bs count=65536 2>/dev/null; sync -f $dir; done >>$dir/ballast; true"
  fi
}
empty() { in_box "h$1" find "$lab/h$1/state" -maxdepth 1 -name 'ballast*' -delete; }

# deafen I J -I|-D: add or delete the rule that drops what host I receives from J
deafen() { in_net "h$1" iptables "$3" INPUT -s "$(address "$2")" -j DROP; }
between() { deafen "$1" "$2" "$3"; deafen "$2" "$1" "$3"; }

remove_containers() { docker -H "$(engine "$1")" ps -aq --no-trunc | xargs -r docker -H "$(engine "$1")" rm -fv; }

bare() { # reset host I to its state after up and image
  local d; d="docker -H $(engine "$1")"
  signal "$1" dockerd CONT || true
  signal "$1" agent KILL && await "the end of h$1's agent" gone "$1" agent
  remove_disk "$1"
  await "the removal of h$1's containers" remove_containers "$1" # the engine may still be removing one for the agent
  $d network prune -f >/dev/null
  $d volume ls -q | xargs -r $d volume rm -f >/dev/null
  $d images --format '{{.Repository}}:{{.Tag}} {{.ID}}' |
    awk '$1 != "busybox:latest" {print $1 ~ /<none>/ ? $2 : $1}' | xargs -r $d rmi -f >/dev/null
  $d image inspect busybox:latest >/dev/null 2>&1 || $d load -qi "$lab/busybox.tar" >/dev/null
  in_net "h$1" iptables -F INPUT
  in_net "h$1" nft 'delete table bridge ddocker-isolation; delete table inet ddocker-isolation' 2>/dev/null || true # no agent may have run
  mend "$1"
  [ "$(address "$1")" = "$net.$1" ] || move "$1" "$1"
  remove_gpus "$1"
  # shellcheck disable=SC2016 # the inner shell expands it
  in_box "h$1" sh -c 'umount -nl "$0"/scratch/*/merged 2>/dev/null; rm -rf "$0"' "$(data_root "$1")/ddocker-datasets"
  # The next cluster would find the restore points and the archived members.
  in_box "h$1" rm -rf "$(data_root "$1")"/{,volumes/.,overlay2/,containerd/daemon/io.containerd.snapshotter.v1.overlayfs/}ddocker-{stages,archive}
  [ ! -d "$lab/h$1/moved" ] || relocate "$1"
  rm -rf "$lab/h$1"/{state,agent.pid,ddocker.sock}
  : >"$lab/h$1/agent.log"
}

clean() {
  local i jobs=()
  write_info
  for i in $(hosts); do bare "$i" & jobs+=($!); done
  for i in "${jobs[@]}"; do wait "$i"; done
}

# ours PID: check that the process is an init of this lab, because its ID may have been used again
ours() { tr '\0' ' ' <"/proc/$1/cmdline" 2>/dev/null | grep -q "ddocker-lab-init .* $lab/"; }
# ended PID…: check that the processes have ended. Their parent may still have to reap them.
ended() {
  local pid
  for pid; do
    ! grep -qs '^State:' "/proc/$pid/status" || grep -q '^State:.Z' "/proc/$pid/status" || return 1
  done
}

down() {
  local file pid pids=()
  for file in "$lab"/*/init; do
    [ -e "$file" ] || continue
    pid=$(<"$file")
    if ours "$pid"; then kill -KILL "$pid"; pids+=("$pid"); fi
  done
  await "ending the hosts" ended "${pids[@]}"
  ip link del "$tag" 2>/dev/null || true
  # The kernel releases a control group a moment after its last process has ended.
  await "emptying the control groups" no_groups
  rm -rf "${lab:?}"
}
no_groups() {
  # Frozen processes do not end. There are some if an engine was killed while a container was
  # paused.
  find /sys/fs/cgroup -path "*/$tag-h[0-9]*" -name freezer.state -exec sh -c 'echo THAWED >"$1"' - {} \; 2>/dev/null || true
  find /sys/fs/cgroup -path "*/$tag-h[0-9]*" -name cgroup.freeze -exec sh -c 'echo 0 >"$1"' - {} \; 2>/dev/null || true
  find /sys/fs/cgroup -depth -type d -path "*/$tag-h[0-9]*" -exec rmdir {} + || true
  [ -z "$(find /sys/fs/cgroup -type d -name "$tag-h[0-9]*" -print -quit)" ]
}

# hold takes the first free slot, and releases it however the script ends.
hold() {
  local slot
  for slot in $(seq 1 99); do
    lab=/tmp/ddocker-lab-$slot net=10.88.$slot
    exec 9>"$lab.lock"
    flock -n 9 && [ /dev/fd/9 -ef "$lab.lock" ] && break
    [ "$slot" -lt 99 ] || die "all 99 slots are in use"
  done
  trap 'down; rm -f "$lab.lock"' EXIT
  trap 'exit 1' HUP INT TERM
  settle; down # remove what a killed run may have left
  up "$1"
  image
  build_driver # now, in the environment of this shell: a test script may have another one
  echo "$lab"
  cat >/dev/null
}

run() { local i=$1 name=$2; rm -f "$lab/h$i/$name.pid"; daemon "$@"; await "starting $name" test -s "$lab/h$i/$name.pid"; }
slow() { in_net switch tc qdisc replace dev "v$1" root tbf rate "$2" burst 128kb latency 50ms; }
narrow() { slow "$@"; in_net "h$1" tc qdisc replace dev eth0 root tbf rate "$2" burst 128kb latency 50ms; }
lossy() { in_net "h$1" iptables -A INPUT -m statistic --mode random --probability "$2" -m comment --comment lossy -j DROP; }
mend() {
  local n
  for n in $(in_net "h$1" iptables -L INPUT --line-numbers | awk '/lossy/ {print $1}' | sort -rn); do
    in_net "h$1" iptables -D INPUT "$n"
  done
  in_net switch tc qdisc del dev "v$1" root 2>/dev/null || true # there may be no limit
  in_net "h$1" tc qdisc del dev eth0 root 2>/dev/null || true
  in_net switch ip link set "v$1" up
}

small_disk() { # small_disk I: mount the disk that DDOCKER_LAB_DISKS has for host I's engine
  local disk words
  for disk in ${DDOCKER_LAB_DISKS:-}; do
    case $disk in "h$1="*) ;; *) continue ;; esac
    IFS=, read -ra words <<<"${disk#*=}"
    mkdir -p "$lab/h$1/data"
    has_small_disk "$1" || mount_disks "$1" "${words[@]}"
  done
}
# An engine mounts its directory on itself, so a mount point there proves nothing.
has_small_disk() { [ "$(in_box "h$1" stat -c %d "$lab/h$1/data")" != "$(stat -c %d "$lab/h$1")" ]; }

mount_disks() { # mount_disks I SIZE [OPTION…]
  local host=h$1 dir=$lab/h$1 size=$2 option fs='' package='' volumes=''; shift 2
  for option; do
    case $option in
      xfs) fs=xfs package=xfsprogs ;;
      btrfs) fs=btrfs package=btrfs-progs ;;
      ext4) fs=ext4 package=e2fsprogs ;;
      volumes) volumes=yes ;;
      *) die "$host=$size,$option: the options of a disk are xfs, btrfs, ext4 and volumes" ;;
    esac
  done

  if [ -z "$fs" ]; then
    in_box "$host" mount -nt tmpfs -o "size=$size" small-disk "$dir/data"
  else
    command -v "mkfs.$fs" >/dev/null || "$here/install.sh" "$package"
    truncate -s "$size" "$dir/data.img"
    "mkfs.$fs" -q "$dir/data.img" >/dev/null
    in_box "$host" mount -no loop "$dir/data.img" "$dir/data"
    rm "$dir/data.img" # the kernel frees the file and its loop device when the host ends
  fi

  [ -z "$volumes" ] || in_box "$host" sh -ec "cd $dir; mkdir -p volumes data/volumes; mount -n --bind volumes data/volumes"
}

relocate() { # copies as docs/admin/disks.md says
  local from to=$lab/h$1/moved; from=$(data_root "$1")
  [ "$from" != "$to" ] || to=$lab/h$1/data
  stop_engine "$1"
  in_box "h$1" rsync -aHAXS --numeric-ids "$from/" "$to/"
  in_box "h$1" find "$from" -mindepth 1 ! -path "$from/volumes" -delete # these two may be mount points
  [ "$to" = "$lab/h$1/moved" ] || rm -r "$from"
  resume_engine "$1"
}

settle
case "${1:-}" in
  up | agent | move | hold | cdi) [ $# -ge 2 ] || die "$1 needs a number"; "$@" ;;
  used | aged) "$@" ;;
  build-toolkit) build_toolkit ;;
  image | agents | clean | down) "$1" ;;
  account) account "$2" "$3" ;;
  halt) halt "$2" "${3:-TERM}" ;;
  exec) shift; enter "$@" ;;
  inside) shift; inside "$@" ;;
  cut) in_net switch ip link set "v$2" down ;;
  mend) mend "$2" ;;
  slow | narrow | lossy) "$1" "$2" "$3" ;;
  gpus | toolkit | uvm | run) [ $# -ge 3 ] || die "$1 needs a host and more arguments"; "$@" ;;
  kill) signal "$2" "$3" KILL ;;
  split) between "$2" "$3" -I ;;
  join) between "$2" "$3" -D ;;
  deafen) deafen "$2" "$3" -I ;;
  hear) deafen "$2" "$3" -D ;;
  restart) restart "$2" "${3:-TERM}" ;;
  live | poweroff | poweron | reboot | relocate) "$1" "$2" ;;
  small | disk | fill | empty) "$@" ;;
  engine) signal "$2" dockerd "$3" ;;
  *) sed -n '2,/^set/s/^# \{0,1\}//p' "$0"; exit 2 ;;
esac
