# The steps of "ddocker setup" on a host. bash runs this as root.
#
# A request is the number of its words, then the words: a step and its arguments. Each ends with a
# zero byte. So they are never read as code, and are in no command line. The answer is the step's
# output, and a line with its exit code.

export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/snap/bin DDOCKER_SETUP=1
umask 022
cd /
run=/run/ddocker-setup stage=/var/cache/ddocker-setup defaults=/etc/default/ddocker units=/run/systemd/system
laptops=/usr/share/ddocker/clients

has() { command -v "$1" >/dev/null; }
die() { echo "$*"; exit 1; }
unit() { systemctl show ddocker.service -p "$1" --value 2>/dev/null; }
fact() { printf '%s=%s\n' "$1" "${2//$'\n'/ }"; }
read_first_block() { sed '1d; /^-----END/,$d' "$1" | tr -d '\n'; }
sum() { sha256sum <"$1" | cut -d' ' -f1; }

# setting FLAG DEFAULT: the value with which systemd starts the agent
setting() {
  local name=${1^^} value
  name=DDOCKER_${name//-/_}
  value=$({
    unit Environment | tr ' ' '\n'
    { echo $defaults; unit EnvironmentFiles | sed 's/ (ignore.*//'; } | xargs -d '\n' grep -ahs '' || true
    unit ExecStart | sed -n "s/.* --$1[= ]\([^ ]*\).*/$name=\1/p"
  } | sed -n "s/[[:space:]]*\$//; s/^[[:space:]]*$name *= *//p" | tail -1 | tr -d "\"'")
  echo "${value:-${2:-}}"
}

locate() {
  program=$(unit ExecStart | sed -n 's/^{ path=\([^ ]*\) .*/\1/p')
  program=${program:-/usr/local/bin/ddocker}
  socket=$(setting socket /run/ddocker/ddocker.sock)
  data=$(setting data-dir /var/lib/ddocker)
}

engine_address() { setting docker-host unix:///var/run/docker.sock; }
engine() { timeout 20 docker -H "$(engine_address)" "$@"; }

# A reload of systemd takes the GPUs from some containers: see reload.go, which foresees each one.
stale() {
  [ -e $units/ddocker-stand-in.service ] || [ -e $units/ddocker.socket.d/stand-in.conf ] ||
    systemctl -q is-active ddocker-stand-in.service ||
    systemctl show -p NeedDaemonReload --value ddocker.service ddocker.socket | grep -qx yes
}
# With --root, systemctl only changes links. Otherwise systemd 255 and later would ask for a reload of every unit.
at_boot() { systemctl -q --root=/ --no-reload "$1" ddocker.service; } # enable or disable

step_ddocker() { timeout 60 "$program" -H "unix://$socket" "$@"; }
step_doctor() { # its exit code says only that it has complaints
  step_ddocker doctor --notes --format 'finding={{json .}}' 2>&1 || true
}

step_look() { # NAME_IN_THE_FILE PORT
  set +e
  exec 2>/dev/null
  fact system "$(. /etc/os-release; echo "${NAME% GNU/Linux} $VERSION_ID")"
  [ -s $run/mark ] || cat /proc/sys/kernel/random/uuid >$run/mark # clones share /etc/machine-id
  fact mark "$(cat $run/mark)"
  fact account "${SUDO_USER:-root}"
  fact arch "$(uname -m)"
  fact glibc "$(getconf GNU_LIBC_VERSION | cut -d' ' -f2)"
  fact name "$(setting name "$(uname -n | cut -d. -f1)")"
  [ -d /run/systemd/system ] && fact systemd yes
  if has apt-get; then fact format deb; elif has rpm; then fact format rpm; fi
  has dockerd && fact dockerd yes
  fact docker "$(engine version -f '{{.Server.Version}}')"
  fact inventory "$(engine ps -aq | wc -l) $(engine volume ls -q | wc -l) $(engine images -q | sort -u | wc -l)"
  if [ "$(command -v docker)" = /snap/bin/docker ] && ! has dockerd || systemctl -q is-active snap.docker.dockerd.service; then
    fact snap yes
    fact snap-names "$(timeout 20 snap get docker nvidia-support.cdi.device-name-strategy)"
  fi
  grep -qs 'v000010DE.*bc03' /sys/bus/pci/devices/*/modalias && fact cards yes
  look_at_driver
  { has nvidia-container-runtime-hook || has nvidia-ctk; } && fact toolkit yes
  look_at_network "$@"
  look_at_units
  look_at_containers
  look_at_clients
  look_at_agent
  true
}

look_at_driver() {
  local said
  said=$(timeout -k 2 20 nvidia-smi --query-gpu=name --format=csv,noheader 2>$run/complaint)
  case $? in
    0) fact gpus "${said//$'\n'/,}" ;;
    124 | 137) fact driver "no answer in 20 seconds" ;;
    127) [ ! -e /proc/driver/nvidia/version ] || fact cards "" ;; # the agent needs the driver, not this program
    *) fact driver "$({ echo "$said"; cat $run/complaint; echo "it prints nothing"; } | grep -m1 .)" ;;
  esac
}

look_at_network() {
  local port usual named device
  port=$(setting listen ":$2"); port=${port##*:}
  fact port "$port"
  grep -qsE "^ *[0-9]+: [0-9A-F]+:$(printf %04X "$port") [0:]+ 0A " /proc/net/tcp{,6} && fact listening yes
  addresses() { ip -o addr show scope global "$@" | awk '{sub("/.*", "", $4); print $4}'; }
  device=$(ip route show default | sed -n '1s/.* dev \([^ ]*\).*/\1/p')
  usual=$(addresses ${device:+dev "$device"} | head -1)
  named=$({ getent ahostsv4 "$1" || getent ahosts "$1"; } | cut -d' ' -f1 | grep -Fxm1 -f <(addresses))
  fact address "$(setting advertise "${named:-$usual}")"
  [ -n "$device" ] && [ "$named" = "$usual" ] || fact advertise "$(setting advertise "$named")"
  if ufw status | grep -q ': active'; then fact firewall ufw; elif firewall-cmd -q --state; then fact firewall firewalld; fi
}

look_at_units() {
  systemctl show -p ActiveState -p UnitFileState --value ddocker.service ddocker.socket | grep -qxE 'activ.*|failed|enabled.*' && fact held yes
  systemctl -q is-active ddocker.socket && fact socket yes
  stale && fact stale yes
  fact units "$(systemctl show -p FragmentPath --value ddocker.service ddocker.socket | xargs -r cat |
    sed "/^ExecStart=/s|=$program |=/usr/local/bin/ddocker |; /^ExecStartPost=/s|=-$program |=-/usr/local/bin/ddocker |" | sum /dev/stdin)"
  # The triggers of some distributions reload for every package with a unit, as the scripts of older rpms do.
  if has apt-get; then
    grep -q '/lib/systemd/system ' /var/lib/dpkg/triggers/File && fact manager-reloads yes
  elif rpm -q --filetriggers systemd | grep -q reload || { rpm --quiet -q ddocker && ! rpm -q --scripts ddocker | grep -q NeedDaemonReload; }; then
    fact manager-reloads yes
  fi
}

look_at_containers() { # those that may have GPUs, and the devices that systemd lets them use
  local ids id described format='{{.Id}} {"Name":{{json .Name}},"Runtime":{{json .HostConfig.Runtime}},'
  format+='"Requests":{{json .HostConfig.DeviceRequests}},"Devices":{{json .HostConfig.Devices}}'
  format+='{{range .Config.Env}}{{if eq (index (split . "=") 0) "NVIDIA_VISIBLE_DEVICES"}},"Visible":{{json .}}{{end}}{{end}}}'
  ids=$(engine ps -q) && [ -n "$ids" ] || return
  engine container inspect -f "$format" $ids | grep -E 'nvidia|"Requests":\[\{' | while read -r id described; do
    fact "container $id" "$described"
    fact "scope $id" "$(systemctl show -p DevicePolicy -p DeviceAllow "docker-$id.scope")"
  done
}

look_at_clients() {
  [ -s $laptops/VERSION ] || return
  fact clients-version "$(cat $laptops/VERSION)"
  fact clients-sum "$(sum $laptops/SHA256SUMS)"
  # An interrupted dpkg leaves the files of a package that is not installed.
  case $(dpkg-query -Wf '${db:Status-Status}' ddocker-clients) in
    installed) fact clients-package deb ;;
    unpacked | half-*) fact clients-package deb; fact clients-version "" ;;
  esac
  has rpm && rpm --quiet -q ddocker-clients && fact clients-package rpm
}

look_at_agent() {
  local pid nodes
  fact program "$program"
  fact data "$data"
  fact join "$(setting join)"
  fact certificate "$(read_first_block "$data/tls/cert.pem")"
  fact parted "$(cat "$data/parted")"
  systemctl -q is-enabled ddocker.service && [ ! -e $run/token ] && fact enabled yes
  [ "${program##*/}" = ddocker ] && [ -x "$program" ] || return
  fact version "$("$program" --version | cut -d' ' -f3)"
  fact built "$(grep -aom1 'vcs\.time=[0-9][0-9TZ:-]*' "$program" | cut -d= -f2)"
  "$program" dismantle --help | grep -qe --data-dir && fact hands-back yes
  fact installed "$(sum "$program")"
  dpkg-query -L ddocker | grep -qFx "$program" && fact package deb
  has rpm && rpm --quiet -qf "$program" && fact package rpm
  pid=$(unit MainPID)
  [ "${pid:-0}" = 0 ] || fact running "$(sum "/proc/$pid/exe")"
  # A request to systemd's socket would start the agent.
  if [ "${pid:-0}" != 0 ] || ! systemctl -q is-active ddocker.socket; then
    nodes=$(step_ddocker nodes --format json) && fact nodes "$nodes"
  fi
}

step_receive() { # BYTES: so many bytes of a tar.gz follow the request
  head -c "$1" <&3 | {
    trap 'cat >/dev/null' EXIT
    rm -rf $stage
    mkdir -m 700 $stage
    tar -xzmC $stage || { rm -rf $stage; exit 1; }
  }
}

step_install() { # deb, rpm, program or clients
  trap 'rm -rf $stage' EXIT
  case $1 in
    deb)
      dpkg --compare-versions "$(dpkg-query -Wf '${Version}' "$(dpkg-deb -f $stage/ddocker Package)" 2>/dev/null)" le "$(dpkg-deb -f $stage/ddocker Version)" ||
        die "its package is newer, and setup does not downgrade"
      unless_locked dpkg -i $stage/ddocker
      ;;
    rpm) rpm_unless_locked -U --replacepkgs $stage/ddocker ;;
    program) DDOCKER_NOTE_MARK='ddocker-setup:note ' PREFIX=${program%/bin/ddocker} sh $stage/install.sh $stage/ddocker ;;
    clients) # the directory appears whole or not at all
      (cd $stage && sha256sum --quiet -c SHA256SUMS)
      rm -rf $laptops.new $laptops.old
      mkdir -p ${laptops%/*}
      cp -R $stage $laptops.new
      chmod -R u=rwX,go=rX $laptops.new
      sync -f $laptops.new
      [ ! -e $laptops ] || mv $laptops $laptops.old
      mv $laptops.new $laptops
      rm -rf $laptops.old
      ;;
  esac
}

locked() { trap - EXIT; echo "ddocker-setup:locked $1"; exit 0; } # the package stays for the next try
unless_locked() {
  "$@" &>$run/said && return
  ! grep -qE "$lock_words" $run/said || locked "$(grep -Em1 "$lock_words" $run/said)"
  die "$(cat $run/said)"
}
rpm_unless_locked() { # some versions would wait for the lock without end
  ! lslocks -rno COMMAND,PID,PATH 2>/dev/null | grep '/\.rpm\.lock$' >$run/said || locked "$(cat $run/said)"
  unless_locked rpm "$@"
}
lock_words='^dpkg: error: .* locked by |create transaction lock on .*temporarily unavailable'

step_source() { setting advertise "$(ip route get "$1" | sed -n 's/.* src \([^ ]*\).*/\1/p')"; }
step_listen() { "$program" setup-listen "$@"; }
step_dial() { timeout 5 bash -c ': >"/dev/tcp/$0/$1"' "$@"; }
step_knock() { # ADDRESS PORT WORD
  timeout 2 bash -c 'for p in udp tcp; do printf %s "$2" >"/dev/$p/$0/$1"; done' "$@" &>/dev/null 3<&- 9>&- &
}

step_enter() { # INFO_JSON_IN_BASE64 TOKEN VARIABLE=VALUE…: the first start; an empty value removes its line
  local line
  mkdir -p /etc/ddocker
  umask 077
  printf %s "$1" | base64 -d >/etc/ddocker/info.json.new
  touch $defaults
  awk 1 $defaults >$defaults.new
  for line in DDOCKER_CONFIG=/etc/ddocker/info.json DDOCKER_TOKEN= "${@:3}"; do
    sed -i "/^[[:space:]]*${line%%=*} *=/d" $defaults.new
    [ -z "${line#*=}" ] || echo "$line" >>$defaults.new
  done
  sync /etc/ddocker/info.json.new $defaults.new
  mv -b /etc/ddocker/info.json.new /etc/ddocker/info.json
  mv $defaults.new $defaults
  sync /etc/ddocker /etc/default
  printf 'DDOCKER_TOKEN=%s\n' "$2" >$run/token
  step_start restart
}

step_start() {
  trap 'rm -f $run/token' EXIT
  getent group ddocker >/dev/null || groupadd --system ddocker
  [ "${SUDO_USER:-root}" = root ] || gpasswd -a "$SUDO_USER" ddocker >/dev/null
  agent "${1:-start}"
  at_boot enable
}

step_admin() { # ACCOUNT
  gpasswd -a "$1" ddocker >/dev/null
  step_ddocker user role --yes -- "$1" admin &>$run/said || die "$(tail -1 $run/said)"
}

agent() { # start or restart; if that fails, print the agent's last words
  local began
  began=$(date +%s)
  if stale; then
    rm -f $units/ddocker-stand-in.service $units/ddocker.socket.d/stand-in.conf # see take_socket
    systemctl daemon-reload
  fi
  systemctl stop ddocker-stand-in.service 2>/dev/null || true
  systemctl reset-failed ddocker.service ddocker.socket 2>/dev/null || true
  systemctl "$1" ddocker.service 2>/dev/null && return
  # What is no member yet must not found or join later, when nobody looks.
  [ -e "$data/tls/cert.pem" ] && [ ! -e "$data/parted" ] || switch_off
  journalctl --sync || true
  die "the agent does not start (see \"journalctl -u ddocker\" there): $(journalctl -qt ddocker -o cat --since "@$began" | tail -1)"
}

switch_off() {
  systemctl stop ddocker.socket 2>/dev/null || true # older installations have none
  at_boot disable
  systemctl stop ddocker.service
}

step_forget() { step_ddocker node rm "$@" >/dev/null; }
step_dismantle() { # an agent that runs does this when it learns of its removal
  [ "$(unit ActiveState)" != active ] && "$program" dismantle --help &>/dev/null || return 0
  step_stop
  DDOCKER_DATA_DIR=$data DDOCKER_DOCKER_HOST=$(engine_address) "$program" dismantle --socket "$socket" # older programs lack those flags
}
step_preview() { step_ddocker leave --dry-run --format json; }
step_stop() { [ "$(unit LoadState)" != loaded ] || switch_off; }
step_uninstall() { # the program goes last, so that an interrupted step is repeated
  local package share=${program%/bin/ddocker}/share
  for package in ddocker-clients ddocker; do
    if dpkg-query -s $package &>/dev/null; then unless_locked dpkg -r $package; fi
    if has rpm && rpm --quiet -q $package; then rpm_unless_locked -e $package; fi
  done
  rm -rf $laptops
  rmdir ${laptops%/*} 2>/dev/null || true
  rm -f "$share"/man/man1/ddocker{,-*}.1 "$share"/{bash-completion/completions/ddocker,zsh/site-functions/_ddocker,fish/vendor_completions.d/ddocker.fish} \
    /etc/systemd/system/ddocker.{service,socket} "$program"
}
step_leave() {
  step_ddocker leave "$@" >/dev/null
  local end=$((SECONDS + 20))
  while [ -e "$data/tls" ] && [ $SECONDS -lt $end ]; do sleep 0.1; done # the agent deletes its keys
  step_stop
}

clients() { awk -v path="$socket" '$8 == path && $6 == "03" && $7 != 0 {print $7}' /proc/net/unix; }

# Connections that are open long before a pause are streams, such as "logs -f": nobody waits for them.
step_streams() {
  clients >$run/streams
  [ -s $run/streams ] || return 0
  sleep 5
}

settle() { # wait until the commands under way have ended, for ten seconds at most
  local calm=0 end=$((SECONDS + 10))
  while [ $calm -lt 4 ] && [ $SECONDS -lt $end ]; do
    if clients | grep -qvFxf $run/streams; then calm=0; else calm=$((calm + 1)); fi
    sleep 0.1
  done
}

# The command ddocker waits while "paused" exists. Other clients wait in systemd's socket, and then in the new agent.
step_pause() { echo $$ >$run/paused; settle; }
step_pause_level() { echo $$ >"$run/paused-$1"; } # LEVEL: only a ddocker of this level waits
step_resume() {
  local file
  for file in "$run"/paused*; do
    [ "$(cat "$file" 2>/dev/null)" != $$ ] || rm -f "$file"
  done
}

step_restart() {
  trap 'umount -l /run/ddocker/ddocker.sock 2>/dev/null || true' EXIT
  systemctl -q is-active ddocker.socket || take_socket
  agent restart
  at_boot enable
}

# take_socket gives systemd the socket of an agent that has opened it by itself, so that new clients
# wait for the next agent. systemd opens no socket for a service that runs, hence the stand-in. The
# mount keeps the old agent from deleting the new socket when it ends.
take_socket() {
  mkdir -p $units/ddocker.socket.d
  printf '[Service]\nExecStart=/bin/sleep 60\n' >$units/ddocker-stand-in.service
  printf '[Socket]\nService=ddocker-stand-in.service\nSocketGroup=ddocker\n' >$units/ddocker.socket.d/stand-in.conf
  systemctl daemon-reload
  if systemctl start ddocker.socket; then
    mount --bind /run/ddocker/ddocker.sock /run/ddocker/ddocker.sock || systemctl stop ddocker.socket
    settle
  fi
}

mkdir -p $run
(umask 077; : >>$run/lock)
trap step_resume EXIT
flock $run/lock true
locate
while IFS= read -r -d '' count && [[ $count =~ ^[0-9]+$ ]]; do
  words=()
  while [ ${#words[@]} -lt "$count" ]; do
    IFS= read -r -d '' word || exit
    words+=("$word")
  done
  # The lock waits for the last step of a run that was interrupted. Without the exit, bash would
  # exec the step's last command and skip its trap.
  said=$(exec 2>&1 3<&0 </dev/null 9>>$run/lock; set -e; flock 9; "step_${words[0]}" "${words[@]:1}"; exit)
  printf '%s\nddocker-setup:done %d\n' "$said" $?
  [ "${words[0]}" != install ] || locate
done
