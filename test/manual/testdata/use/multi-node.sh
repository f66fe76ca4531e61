# shellcheck shell=bash
cluster
image pytorch
# Between equally empty hosts, the order of the ranks is a matter of chance.
as bob@gpu1 'ddocker run -d --node gpu3 -m 64g pytorch sleep 1d'
