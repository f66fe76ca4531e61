# shellcheck shell=bash
# The script stops and starts the agents, as systemctl would. test/services runs the commands of restic.

# rejoin HOST: like join, with a token that is newer than the host's departure.
rejoin() {
  as root@gpu1 'ddocker token' >"${site:?}/token"
  join "$1"
}

# renew HOST: a host that has crashed returns without the cluster's state, and joins.
renew() {
  local i
  i=$(number "$1")
  rm -r "$DDOCKER_LAB/h$i/state"
  lab mend "$i"
  await "root@$1" 'busybox ping -c 1 gpu1' ' 0% packet loss'
  rejoin "$1"
}

cluster 2
join gpu3 # afterwards, because "raft recover" names the voters in the order in which they joined
await root@gpu1 'ddocker raft status' 'Voters: +3'
notebook
as alice@gpu1 'ddocker run -d --name nb --gpus 1:3090 --node gpu3 --restart unless-stopped -v work:/work notebook'

# The host that has left joins again, and dies with two containers.
upto 'ddocker nodes'
await root@gpu1 "ddocker nodes | grep -c ' nonvoter '" '^1$'
lab halt 3
rejoin gpu3
await root@gpu1 'ddocker raft status' 'Voters: +3'
await alice@gpu1 'ddocker nodes' 'gpu3 .* 2/2 GeForce'
as alice@gpu1 'ddocker move nb gpu3; ddocker backup nb 24h; ddocker backup nb now; ddocker run -d --name train --gpus 1:3090 --node gpu3 notebook'
crash gpu3
await root@gpu1 'ddocker nodes' 'gpu3 .* down'

# The machine returns with an empty disk: the lab starts an engine in the directory "moved", if that exists.
upto 'ddocker run -d --name new'
spoil
lab restart 3
as root@gpu3 'docker rm -f nb train' # their processes have outlived the engine
mkdir "$DDOCKER_LAB/h3/moved"
lab restart 3
renew gpu3
await root@gpu1 'ddocker raft status' 'Voters: +3'
await root@gpu1 'ddocker nodes' 'gpu3 .* alive .* voter .* 2/2 GeForce'

# Where restore points are is a matter of timing.
as alice@gpu1 'ddocker backup nb off -y; ddocker volume backup work off -y'
crash gpu2
crash gpu3
await root@gpu1 "ddocker nodes | grep -c ' down '" '^2$'
fails 'ddocker run -d --name new'

lab halt 1
lab inside 1 sh -ec "mount -nt tmpfs tmpfs /var/lib; ln -s $DDOCKER_LAB/h1/state /var/lib/ddocker"
# A host copies its GPU-hours to the others once a minute, so whether gpu1 has those of a host depends on how long that
# host has lived. The restore counts them.
rm -rf "$DDOCKER_LAB/h1/state/usage/copies"
upto 'ddocker node rm gpu2'
agent gpu1
await root@gpu1 'ddocker nodes' 'gpu1 .* leader'

upto 'ddocker doctor'
mkdir "$DDOCKER_LAB/h1/moved"
lab restart 1
await root@gpu1 'ddocker ps -a' 'nb .*[Ll]ost'
fails 'ddocker doctor'
mv "$DDOCKER_LAB/h1/moved" "$DDOCKER_LAB/h1/empty"
lab restart 1
await root@gpu1 'ddocker exec nb echo back' back

upto 'ddocker ps -a'
lab halt 1
rm -r "$DDOCKER_LAB/h1/state"
agent gpu1

# A backup needs a second host.
upto 'ddocker volume backup home'
lab restart 2
renew gpu2
await root@gpu1 "ddocker nodes | grep -c ' alive '" '^2$'
as alice@gpu1 'ddocker run --rm -v home:/home busybox touch /home/thesis.tex; ddocker volume backup home 24h'
