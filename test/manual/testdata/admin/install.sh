# shellcheck shell=bash
# The script stops and starts the agents, as systemctl would. test/systemd tests setup, the packages and the units,
# and test/release an upgrade by hand.
machines
for host in gpu1 gpu2; do
  as root@$host "docker run --rm -v data:/data busybox touch /data/from-$host"
done
as root@gpu2 'docker run -d --name notebook --init --gpus device=0 -v thesis:/thesis busybox sleep infinity'
as root@gpu2 'docker exec notebook touch /thesis/chapter1.tex'

agent gpu1
as root@gpu1 'ddocker token' >"${site:?}/token"
join gpu2
await root@gpu1 'ddocker ps' notebook

upto 'ddocker leave'
as alice@gpu1 'ddocker rm -f notebook'
notebook
as alice@gpu1 'ddocker network create shop'
as alice@gpu1 'ddocker run -d --name db --node gpu1 --network shop notebook'
as alice@gpu1 'ddocker run -d --name web --gpus 1 --node gpu2 --network shop notebook'

upto 'ddocker dismantle'
lab halt 2
spoil
lab inside 2 sh -ec "mount -nt tmpfs tmpfs /var/lib; ln -s $DDOCKER_LAB/h2/state /var/lib/ddocker"
