# shellcheck shell=bash
# site: the functions for the scripts in testdata. doc.go describes the machines and their users.
#
#   gpus HOST LINE…      give a host other GPUs than the usual ones; before "machines". See lab.sh gpus
#   settings <JSON       the info.json of the next cluster, in place of the usual one
#   machines             prepare the hosts, the laptop and the accounts, and start no agent
#   cluster [N]          like machines, and make a cluster of gpu1 to gpuN (3)
#   agent HOST [FLAG…]   start a host's agent
#   crash HOST           unplug a host, and kill its agent and its engine
#   boot HOST            undo crash
#   image NAME [FLAG…]   import and share a stand-in image, with flags of "import". It also gets the files in $extra, if that is set
#   hold | release       the command "gate" of those images waits from hold until release. So a job runs as long as a page needs
#   notebook             import the stand-in for Jupyter's image
#   login USER           log a user in on the laptop, with a file
#   as USER@MACHINE CMD  run a command in that user's shell: a cd or an export lasts, also for the page
#   put USER@MACHINE FILE <TEXT
#                        write a file, relative to that shell's directory
#   await USER@MACHINE CMD PATTERN
#                        repeat a command until its output, in a pipe, matches an extended regular expression
#   lab ARG…             lab.sh, for which gpu1 is 1 and the laptop 4
#   spoil                say that the page changes the machines in a way that "lab.sh clean" does not undo
#   upto TEXT            type the page up to the next command that begins with TEXT, without that command
#   fails TEXT           like upto, and type that command too, which must fail
set -euo pipefail

here=$PWD
root=$(realpath ../..)
site=$DDOCKER_LAB/site

lab() { "$root/test/lab/lab.sh" "$@" 3>&- 4<&-; } # a daemon must not hold the requests open
spoil() { : >"$DDOCKER_LAB/spoiled"; }

number() {
  case $1 in
    gpu[1-3]) echo "${1#gpu}" ;;
    laptop) echo 4 ;;
    *) echo "site: there is no machine $1" >&2; return 1 ;;
  esac
}

# The test reads requests from descriptor 3, and replies on 4 when it has typed the commands.
request() { echo "$*" >&3; read -r <&4; }
upto() { request upto "$1"; }
fails() { request fails "$1"; }

run_script() {
  exec 3>&1 4<&0 >&2 </dev/null
  # An "exit 0" in a script must not leave the page untyped.
  trap 'exit 1' EXIT
  hold
  rm -rf "$site"
  mkdir -p "$site"/{shells,gpus,image/{bin,tmp}}
  settings <<<'{"buffer": {"cpu": 0, "mem": 0}}'
  gpus gpu1 'gpu model=NVIDIA GeForce RTX 3090' 'gpu model=NVIDIA GeForce RTX 3090'
  gpus gpu2 'gpu mem=81920 model=NVIDIA A100-SXM4-80GB' 'gpu mem=81920 model=NVIDIA A100-SXM4-80GB'
  gpus gpu3 'gpu model=NVIDIA GeForce RTX 3090' 'gpu model=NVIDIA GeForce RTX 3090'

  exec 5>&2 # the trace must not get into what a script captures
  BASH_XTRACEFD=5 PS4='+ line $LINENO: '
  set -x
  # shellcheck source=/dev/null
  . "$1"
  trap - EXIT
  echo ended >&3
}

settings() { cat >"$DDOCKER_LAB/info.json"; }
gpus() { printf '%s\n' "${@:2}" >"$site/gpus/$1"; }

# become is like as, and replaces this process.
become() {
  local user=${1%@*} i
  i=$(number "${1#*@}")
  # shellcheck disable=SC2016
  exec "$root/test/lab/lab.sh" inside "$i" setpriv --reuid "$user" --regid "$user" --init-groups \
    env -i -C "/home/$user" HOME="/home/$user" USER="$user" LOGNAME="$user" TERM=dumb NO_COLOR=1 LANG=C.UTF-8 TZ=UTC \
    PATH=/run/lab/typed:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin FAKE_NVML="$DDOCKER_LAB/h$i/gpus" DDOCKER_NOTICES=off \
    bash --norc -c '[ ! -e "$0" ] || . "$0"; trap "{ export -p; echo cd \${PWD@Q}; } >$0" EXIT; set -aeo pipefail; eval "$1"' \
    "$site/shells/$1" "$2" 3>&- 4<&-
}
as() { (set +x; become "$@"); }
put() { as "$1" "mkdir -p \"\$(dirname $2)\"; cat >$2"; }

await() {
  local - end=$((SECONDS + 90)) said
  set +x
  until said=$(as "$1" "$2" 2>&1) && grep -Eq "$3" <<<"$said"; do
    [ $SECONDS -lt $end ] || { echo "site: want $3 in: $said"; return 1; }
    sleep 0.2
  done
}

# in_parallel FUNCTION ARG…: call a function for each argument
in_parallel() {
  local one pids=()
  for one in "${@:2}"; do
    (set +x; "$1" "$one") 3>&- 4<&- &
    pids+=($!)
  done
  for one in "${pids[@]}"; do wait "$one"; done
}

machines() {
  local dir user
  chmod 1777 "$site/shells"
  [ -e "$DDOCKER_LAB/ddocker" ] || install "${DDOCKER_BIN:-$root/bin/ddocker}" "$DDOCKER_LAB/ddocker"
  for dir in "$site"/{hosts,laptop}; do
    install -d -m 700 "$dir/root"
    for user in alice:6701 bob:6702 carol:6703; do install -d -m 750 -o "${user#*:}" -g "${user#*:}" "$dir/${user%:*}"; done
  done
  in_parallel machine gpu1 gpu2 gpu3 laptop
}

machine() {
  local i lines
  i=$(number "$1")
  if [ "$1" != laptop ]; then
    mapfile -t lines <"$site/gpus/$1"
    lab inside "$i" hostname "$1" # the GPUs are named after it
    lab gpus "$i" "${lines[@]}"
  fi
  lab inside "$i" "$here/machine.sh" "$1" "$DDOCKER_LAB" "$i"
}

agent() { lab agent "$(number "$1")" --name "$1" "${@:2}" 3>&- 4<&-; }
join() { agent "$1" --join "$(<"$DDOCKER_LAB/h1/address")" --token "$(<"$site/token")"; }

cluster() {
  local hosts=(gpu1 gpu2 gpu3) n=${1:-3}
  machines
  agent gpu1
  as root@gpu1 'ddocker token' >"$site/token"
  in_parallel join "${hosts[@]:1:n-1}"
  await root@gpu1 "ddocker nodes | grep -c ' alive '" "^$n$"
  [ "$n" -lt 3 ] || await root@gpu1 'ddocker raft status' 'Voters: +3'
}

crash() {
  local i
  i=$(number "$1")
  lab cut "$i"
  lab halt "$i" KILL
  lab kill "$i" dockerd
}

boot() {
  local i
  i=$(number "$1")
  lab mend "$i"
  lab restart "$i" 3>&- 4<&-
  agent "$1"
}

image() {
  local bin=$site/image/bin name
  if [ ! -e "$bin/busybox" ]; then
    cp "$(command -v busybox)" "$bin/"
    for name in $(busybox --list | grep -vx busybox); do ln -s busybox "$bin/$name"; done
    printf '#!/bin/sh\nexec /bin/sh "$@"\n' | tee "$bin/python" >"$bin/bash"
    printf '#!/bin/sh\nuntil nc %s 9 </dev/null 2>/dev/null; do sleep 0.2; done\n' "$(<"$DDOCKER_LAB/h4/address")" >"$bin/gate"
    chmod +x "$bin"/{python,bash,gate}
    chmod 1777 "$site/image/tmp"
  fi
  tar -c -C "$site/image" . ${extra:+-C "$extra" .} | as root@gpu1 "ddocker import -c 'ENV PATH=/bin:/usr/bin' ${2:+$(printf '%q ' "${@:2}")} - $1 && ddocker image share $1"
}

release() { lab run 4 gate busybox nc -ll -p 9 -e true 3>&- 4<&-; }
hold() {
  [ -e "$DDOCKER_LAB/h4/gate.pid" ] || return 0
  lab kill 4 gate
  rm "$DDOCKER_LAB/h4/gate.pid"
}

notebook() { as root@gpu1 'bash -s' <"$here/notebook.sh"; }

login() {
  as root@gpu1 "ddocker user add $1 -o $site/$1.tar; chown $1 $site/$1.tar"
  as "$1@laptop" "ddocker login $site/$1.tar"
}
