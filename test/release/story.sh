#!/usr/bin/env bash
# story.sh LEVEL STEP: plays one step of the story of a cluster, in the lab that DDOCKER_LAB names and with the program
# DDOCKER_BIN. The story has all that the release with this LEVEL can store.
#
#   found   found the cluster on all hosts of the lab, which are three or more
#   fill    give it users, containers and volumes
#   work    add jobs, backups, datasets and a queue
#   rest    wait until all hosts have saved their state
#   finish  make the last changes, which a kill right afterwards leaves only in the voters' logs
#   list    print what the cluster has. test/stored prints the same from a ledger
#   steady  like list, without what changes in the background
#   use     after an upgrade: read and use what was stored
#
# A release that stores something new adds it to work, list and use, behind "since".
# shellcheck disable=SC2016 # the containers' shells expand their own variables
set -Eeuo pipefail
trap 'echo "story.sh:$LINENO: failed: $BASH_COMMAND" >&2' ERR

level=$1
lab=$(dirname "$(realpath "$0")")/../lab/lab.sh
mkdir -p "$DDOCKER_LAB/story"
cd "$DDOCKER_LAB/story"

since() { [ "$level" -ge "$1" ]; }
ddocker() { timeout 120 "$DDOCKER_BIN" -H "unix://$DDOCKER_LAB/h1/ddocker.sock" "$@"; }
alice() { HOME=$PWD/alice timeout 120 "$DDOCKER_BIN" -H "$(<"$DDOCKER_LAB/h1/address")" "$@"; }
engine() { docker -H "unix://$DDOCKER_LAB/$1/docker.sock" "${@:2}"; }

# start NAME HOST FLAG…: run a container that does nothing, and stops at once.
start() { ddocker run -d --name "$1" -l "ddocker.node=$2" --stop-signal KILL "${@:3}" busybox sleep 1d; }

# says WORDS COMMAND…: the command succeeds, and prints these words.
says() {
  local got
  got=$("${@:2}" | xargs) && [ "$got" = "$1" ] && return
  echo "${*:2}: got '$got', want '$1'" >&2
  return 1
}

# soon COMMAND…: the command succeeds within two minutes.
soon() {
  local end=$((SECONDS + 120))
  until "$@" 2>soon.err; do
    [ $SECONDS -lt $end ] || { cat soon.err >&2; return 1; }
    sleep 0.5
  done
}

count() { "${@:2}" | grep -cE -- "$1"; }

# settings FIELD…: print the settings with these fields.
settings() {
  printf '%s,\n' '{"type": {"small": [1, 1, ""], "gpu": [1, 1, "TITAN Xp"]}' '"buffer": {"cpu": 0, "mem": 0}' "$@"
  echo '"additional_options": ["-e LAB=story"]}'
}

found() {
  local dir token
  settings '"start_port_num": 25000' >"$DDOCKER_LAB/info.json"
  "$lab" gpus 1 'gpu model=NVIDIA TITAN Xp' 'gpu model=NVIDIA TITAN Xp'
  "$lab" agent 1
  token=$(ddocker token)

  for dir in "$DDOCKER_LAB"/h[2-9]; do
    "$lab" agent "${dir##*/h}" --join "$(<"$DDOCKER_LAB/h1/address")" --token "$token"
    # The first three hosts are the voters.
    if [[ $dir = */h3 ]]; then soon says 3 count 'leader|voter' ddocker nodes; fi
  done
  soon says 1 count '2/2 TITAN' ddocker nodes
}

fill() {
  fill_settings_and_users
  fill_containers

  # At a clean stop h3 writes a snapshot, so its state is that and the rest of its log. h1 has only a log.
  "$lab" halt 3
  "$lab" agent 3
  soon says 0 count_absent
}

work() {
  if since 15; then fill_jobs; fi
  # A later drain would give backups another host in the background, and so change the lists.
  ddocker node drain h2
  if since 15; then fill_backups; fi
  if since 30; then fill_datasets; fi
  fill_gpus
  if since 36; then
    ddocker node drain h2 --reason fans
    ddocker node drain h1 --gpu 1 --reason hot # "part" goes on running there
  fi

  # The container "stopped" gives its half core back some seconds after its end.
  if since 11; then soon says 0 free_fraction h3; fi
}

free_fraction() { echo $(($(ddocker node inspect "$1" --format '{{json .FreeMilliCPU}}') % 1000)); }

count_absent() { ddocker nodes --format '{{.State}}' | { grep -cvx alive || true; }; }

fill_settings_and_users() {
  local fields=('"start_port_num": 26000' '"visibility": "own"' '"bind_roots": ["/srv/{user}"]' '"allow": ["build", "host-ipc"]')
  if since 11; then fields+=('"stopped": "rest"' '"caches": ["models"]'); fi
  if since 15; then fields+=('"limits": {"alice": {"gpus": 1, "time": "72h"}}'); fi
  if since 23; then fields+=('"volume_follow": "1GB"'); fi
  if since 30; then fields+=('"backup_keep": 5'); fi
  # Later releases have dropped these two.
  if since 23 && ! since 36; then fields+=('"options_for_run": false'); fi
  if since 30 && ! since 36; then fields+=('"admin_prune": "all"'); fi
  settings "${fields[@]}" >settings.json
  if since 36; then ddocker config apply --yes settings.json; else ddocker config apply settings.json; fi

  mkdir -p alice
  ddocker user add alice -o alice.tar
  HOME=$PWD/alice "$DDOCKER_BIN" login alice.tar
  ddocker user add bob -o bob.tar
  ddocker user role bob admin <<<y
  ddocker user add carol -o carol.tar
  ddocker user rm carol <<<y

  ddocker token >/dev/null
  ddocker token >/dev/null
  ddocker token revoke "$(ddocker token ls -q | tail -n 1)"
  ddocker node label h2 rack=7
}

fill_containers() {
  ddocker create --type small --ports 2 --name notebook busybox sleep 1d
  ddocker run -d --name web -l ddocker.node=h2 --restart always --stop-signal KILL -m 64m -p 8080:80 -v pages:/pages busybox \
    sh -c 'echo welcome >/pages/index.html; exec busybox httpd -f -h /pages'
  start draft h3 --cpus 0.5
  ddocker exec draft sh -c 'echo idea >/file'
  ddocker rename draft stopped
  ddocker stop stopped
  start removed h2
  ddocker rm -f removed
  engine h2 run -d --name outsider busybox sleep 1d

  ddocker commit stopped tools:1
  ddocker tag tools:1 tools:latest
  ddocker tag tools:1 tools:removed
  ddocker rmi tools:removed

  alice run -d --name thesis -l ddocker.node=h3 --stop-signal KILL -v home:/home busybox sleep 1d
  alice exec thesis sh -c 'echo chapter >/home/file; echo layer >/file'
  alice commit thesis thesis:1
  ddocker volume create unused
  ddocker network create shop
  start db h2 --network shop

  if since 11; then start cached h2 -v models:/models; fi
  if since 15; then
    start client h3 --network shop
    TOKEN=never-in-the-log start bot h2 --secret TOKEN
    ddocker chown bob container bot <<<y
    start moved h2 -v luggage:/luggage
    ddocker exec moved sh -c 'echo coat >/file; echo socks >/luggage/file'
    ddocker move moved h3
  fi
  if since 23; then
    start service h3 --failover --restart unless-stopped -l ddocker.account=team
    ddocker run --rm -l ddocker.node=h2 -v travelled:/data busybox sh -c 'echo far >/data/file'
    ddocker volume move travelled h3
  fi
  if since 35; then alice image share thesis:1; fi
}

fill_jobs() {
  local members=3
  # That is more than an engine keeps, so the oldest are archived.
  if since 35; then members=13; fi

  mkdir -p code
  echo 'echo "result $1" | tee /tmp/result; [ "$1" != 2 ]' >code/train.sh
  ddocker submit --code code --name sweep -l ddocker.node=h2 --each "n=1..$members" --parallel 1 busybox sh train.sh '{n}'
  ddocker submit --no-code --name blocked --after sweep busybox echo unblocked
  ddocker submit --no-code --name long -l ddocker.node=h3 --retries 2 busybox sh -c 'until [ -e /go ]; do sleep 1; done; echo ended'
  ddocker submit --no-code --name next --after long busybox echo followed
  ddocker submit --no-code --name gang --nodes 2 busybox echo rank
  ddocker jobs wait gang
  soon says "$members" count 'sweep.* exited' ddocker ps -a --format '{{.Names}} {{.State}}'

  if since 35; then soon says '' engine h2 ps -aq --filter 'name=^sweep-[12]$'; fi
}

fill_backups() {
  start saved h3 --backup 24h -v data:/data
  ddocker exec saved sh -c 'echo first | tee /file >/data/file'
  ddocker backup saved now

  if since 23; then
    alice volume backup home 24h
    alice volume backup home now
  fi
  if since 30; then
    # A backup's first point counts as periodic, also if a user has asked for it.
    ddocker backup saved now
    ddocker exec saved sh -c 'echo second | tee /file >/data/file'
    ddocker backup saved now
  fi
  if since 35; then
    ddocker run --rm -l ddocker.node=h3 -v deleted:/data busybox sh -c 'echo regret >/data/file'
    ddocker volume backup deleted now
    ddocker volume rm deleted
  fi
}

fill_datasets() {
  mkdir -p words
  echo one >words/file
  ddocker dataset create words ./words
  echo two >words/file
  ddocker dataset create words ./words
  alice dataset create notes ./words
  if since 35; then alice dataset share notes; fi

  ddocker submit --no-code --name fit --data words:/data --output model:/tmp busybox sh -c 'echo $(cat /data/file) fitted >/tmp/file'
  ddocker jobs wait fit
  ddocker submit --no-code --name pending --after long --output later:/tmp busybox sh -c 'echo late >/tmp/file'
}

fill_gpus() {
  start train h1 --gpus 1
  if since 23; then start part h1 --gpus 1,share=4g; else start part h1 --gpus 1; fi
  if since 11; then alice create --wait --detach --name queued --gpus 1 --ports 0 --time 8h busybox sleep 1d; fi
}

# A reader saves its state once a minute, and a voter notes as often how far its log is committed.
rest() { sleep 80; }

# test/stored knows the names late, recent and dave.
finish() {
  start late h3 -p 8081:80 -v recent:/recent
  ddocker exec late sh -c 'echo news >/recent/file'
  ddocker user add dave -o dave.tar
}

# list prints one fact a line, and its kind first.
list() {
  {
    list_hosts_and_users
    list_containers
    if since 15; then list_jobs_and_backups; fi
    if since 30; then ddocker dataset ls --format 'dataset {{.Name}}@{{.Version}} {{.Owner}} {{.ID}}'; fi
    if since 35; then ddocker dataset ls --format 'sharing {{.Name}}@{{.Version}} {{.Sharing}}'; fi
  } | LC_ALL=C sort
}

list_hosts_and_users() {
  ddocker nodes -q | while read -r host; do
    ddocker node inspect "$host" --format 'host {{.Name}} {{.ID}} {{.State}} {{json .Labels}}
free {{.Name}} {{json .FreeMilliCPU}} {{json .FreeMemory}}'
    if since 36; then
      ddocker node inspect "$host" --format '{{with index . "DrainReason"}}drain {{$.Name}} {{.}}
{{end}}{{range index . "DrainedGPUs"}}drain {{$.Name}} {{.UUID}} {{.Reason}}
{{end}}' | sed '/^$/d'
    fi
  done
  # Level 6 had no setting "stopped", and always held.
  ddocker config show | sed -En '/"options_for_run"|"admin_prune"|"stopped": "hold"/d; s/^ *(.*[^,]),?$/setting \1/; /"/p'
  ddocker user ls --format 'user {{.Name}} {{.Role}} {{.Certificates}}'
  ddocker token ls --format 'token {{.ID}} {{.Uses}}'
}

list_containers() {
  ddocker ps -a --no-trunc --format 'container {{.Names}} {{.Host}} {{.User}} {{.ID}}
engine {{.Names}} {{.State}} {{.Image}}'
  ddocker ps --format '{{.Names}} {{.Ports}}' | awk '{for (i = 2; i <= NF; i++) if (sub(/^0.0.0.0:/, "", $i)) print "port", $1, $i}' | tr -d ,
  ddocker ps --format 'gpu {{.Names}} {{.GPU}}' | sed '/ -$/d'
  if since 11; then ddocker queue --format 'queued {{.Name}}'; fi

  ddocker volume ls -q | while read -r name; do
    ddocker volume inspect "$name" --format 'volume {{.Name}} {{.Ddocker.Node}} {{.Ddocker.Owner}}'
  done
  ddocker network inspect shop --format 'network {{.Name}} {{.Id}} {{.Ddocker.Owner}}'
  # Hosts add the images in code.ddocker/archive in the background.
  ddocker images --no-trunc --format 'image {{.Repository}}:{{.Tag}} {{.ID}} {{.Owner}}' | sed '/code.ddocker.archive/d; s/ $//'
}

list_jobs_and_backups() {
  ddocker jobs --format 'job {{.Name}} {{.Waits}} {{.Runs}} {{.Done}} {{.Failed}}'
  ddocker backup saved | sed -En '1s/.* every ([0-9]+h).* (h[0-9]) has .*/backup saved \1 \2/p'

  if since 23; then
    # Below level 30, it is the upgrade that gives the volume of the container "saved" a backup of its own.
    ddocker volume backup --format 'volume-backup {{.Name}} {{.Owner}} {{.Every}} {{.Host}}' | if since 30; then cat; else sed '/ data /d'; fi
    ddocker inspect service --format 'failover service {{.Ddocker.Failover.Delay}}'
  fi
  if since 30; then
    ddocker backup saved | list_points saved
    ddocker volume backup --format '{{.Name}}' | while read -r name; do ddocker volume backup "$name" | list_points "$name"; done
  fi
  if since 35; then
    ddocker jobs sweep --format '{{.Name}}' | grep -vxFf <(engine h2 ps -a --format '{{.Names}}') | sed 's/^/archived /'
  fi
}

list_points() { sed -En "/ ${omitted_cause:-none}\$/d; s/^([0-9]+) .* (h[0-9]) .*/point $1 \\1 \\2/p"; }

# The cluster adds and replaces restore points with the cause "other" by itself.
steady() { omitted_cause=other list; }

use() {
  use_containers
  if since 15; then use_jobs; fi
  if since 30; then use_datasets; fi
  if since 15; then use_backups; fi
}

fetch() { curl -qfsS --noproxy '*' --max-time 5 "http://$(<"$DDOCKER_LAB/$1/address"):8080"; }

use_containers() {
  says story ddocker exec notebook sh -c 'echo $LAB'
  says 'chapter layer' alice exec thesis cat /home/file /file
  says news ddocker exec late cat /recent/file
  says welcome fetch h2
  soon says welcome fetch h3
  says '' alice ps -q --filter name=notebook

  ddocker node activate h2
  ddocker start stopped
  says idea ddocker exec stopped cat /file
  says layer ddocker run --rm -l ddocker.node=h1 thesis:1 cat /file
  says chapter alice run --rm -v home:/home busybox cat /home/file
  ddocker run --rm --network shop busybox busybox ping -c 1 db

  # Both GPUs are taken, until one is given back.
  if ddocker run --rm --gpus 1 busybox true; then return 1; fi
  ddocker rm -f train
  if since 11; then soon says running alice inspect -f '{{.State.Status}}' queued; else ddocker run --rm --gpus 1 busybox true; fi

  if since 15; then
    soon ddocker exec client busybox ping -c 1 -W 1 db
    says never-in-the-log ddocker exec bot sh -c 'echo $TOKEN'
    says 'coat socks' ddocker exec moved cat /file /luggage/file
  fi
  if since 23; then says far ddocker run --rm -l ddocker.node=h2 -v travelled:/data busybox cat /data/file; fi
}

use_jobs() {
  says 'result 1' ddocker logs sweep-1
  ddocker cp sweep-1:/tmp/result result
  says 'result 1' cat result

  ddocker jobs retry sweep
  soon says 'result 2 result 2' ddocker logs sweep-2
  # The run from before the upgrade stays in the record, and can be compared.
  soon says 2 ddocker jobs inspect sweep-2 --format '{{len .Attempts}}'
  says 1 count '^value n +1 +3$' ddocker jobs diff sweep-1 sweep-3
  ddocker jobs unblock blocked

  # The job may end before the command that has ended it.
  ddocker exec -d long touch /go
  ddocker jobs wait next blocked
  says followed ddocker logs next
  says unblocked ddocker logs blocked
}

use_datasets() {
  ddocker jobs wait pending
  says 'one two two fitted late' ddocker submit --no-code --follow -l ddocker.node=h1 \
    --data words@1:/1 --data words@2:/2 --data model:/model --data later:/later busybox cat /1/file /2/file /model/file /later/file
  says two alice run --rm --data notes:/notes busybox cat /notes/file
}

# use_backups ends with h3's agent stopped.
use_backups() {
  local oldest
  oldest=$(ddocker backup saved | list_points saved | awk 'END {print $3}')

  if since 23; then
    ddocker volume cp --from-backup home:/file chapter
    says chapter cat chapter
  fi
  if since 35; then
    ddocker volume restore --yes --at latest deleted
    says regret ddocker run --rm -v deleted:/data busybox cat /data/file
  fi

  "$lab" halt 3
  soon ddocker start --from-backup --at "$oldest" saved
  says 'first first' ddocker exec saved cat /file /data/file
}

"$2"
