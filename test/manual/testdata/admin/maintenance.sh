# shellcheck shell=bash
cluster
notebook
as alice@gpu1 'ddocker run -d --name nb --gpus 1:3090 --node gpu3 -v work:/work notebook'

upto 'ddocker nodes'
await alice@gpu1 'ddocker nodes' 'gpu3 .* 2/2 GeForce'
as alice@gpu1 'ddocker move nb gpu3; ddocker backup nb 24h; ddocker backup nb now; ddocker run -d --name train --gpus 1:3090 --node gpu3 notebook'
crash gpu3
await root@gpu1 'ddocker nodes' 'gpu3 .* down'

# The machine returns with an empty disk.
upto 'ddocker start --from-backup'
upto 'ddocker nodes'
lab restart 3
as root@gpu3 'docker rm -fv nb train; docker volume rm work'
rm -r "$DDOCKER_LAB/h3/state"
lab mend 3
await root@gpu3 'busybox ping -c 1 gpu1' ' 0% packet loss'
join gpu3

# Where restore points are is a matter of timing.
upto 'ddocker node drain gpu2'
as alice@gpu1 'ddocker backup nb off -y; ddocker volume backup work off -y'
