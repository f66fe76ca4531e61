# shellcheck shell=bash
gpus gpu2 'gpu mem=81920 model=NVIDIA A100-SXM4-80GB'
gpus gpu3 'gpu mem=81920 model=NVIDIA A100-SXM4-80GB'
cluster
notebook
# Between equal hosts, the choice is a matter of chance.
as root@gpu1 'ddocker node drain gpu3'

upto 'ddocker start nb'
as root@gpu1 'ddocker node activate gpu3'
await alice@gpu1 'ddocker nodes' '^gpu3 .* 1/1 A100'
as alice@gpu1 'ddocker stop nb'
as bob@gpu1 'ddocker run -d --name train --gpus 1 --node gpu2 notebook'
