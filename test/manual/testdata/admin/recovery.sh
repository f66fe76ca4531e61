# shellcheck shell=bash
# The script stops and starts the agents, as systemctl would.
cluster 2
notebook
as alice@gpu1 'ddocker run -d --name nb --gpus 1 --node gpu1 --restart unless-stopped -v work:/work notebook'
join gpu3 # afterwards, because "raft recover" names the voters in the order in which they joined
await root@gpu1 'ddocker raft status' 'Voters: +3'
as bob@gpu1 'ddocker run -d --name train --gpus 1 --node gpu3 notebook'
crash gpu3
await root@gpu1 'ddocker nodes' 'gpu3 .* down'

upto 'ddocker run'
crash gpu2
await root@gpu1 'ddocker nodes' 'gpu2 .* down'
fails 'ddocker run'

lab halt 1
spoil
lab inside 1 sh -ec "mount -nt tmpfs tmpfs /var/lib; ln -s $DDOCKER_LAB/h1/state /var/lib/ddocker"
upto 'ddocker node rm'
agent gpu1
await root@gpu1 'ddocker nodes' 'gpu1 .* leader'

# The lab starts an engine in the directory "moved", if that exists.
upto 'ddocker doctor'
as bob@gpu1 'ddocker rm -y train'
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
