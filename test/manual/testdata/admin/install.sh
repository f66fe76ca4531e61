# shellcheck shell=bash
# The script stops and starts the agents, as systemctl would. test/systemd tests setup, the packages and the units.
machines
agent gpu1

upto 'ddocker nodes'
as root@gpu1 'ddocker token' >"${site:?}/token"
join gpu2

upto 'ddocker leave'
notebook
as alice@gpu1 'ddocker network create shop'
as alice@gpu1 'ddocker run -d --name db --node gpu1 --network shop notebook'
as alice@gpu1 'ddocker run -d --name web --gpus 1 --node gpu2 --network shop notebook'

upto 'ddocker dismantle'
lab halt 2
spoil
lab inside 2 sh -ec "mount -nt tmpfs tmpfs /var/lib; ln -s $DDOCKER_LAB/h2/state /var/lib/ddocker"
