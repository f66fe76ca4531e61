# shellcheck shell=bash
cluster 1
image pytorch
as bob@gpu1 "ddocker submit --name sweep --no-code --gpus 1 --each seed=1..3 pytorch sh -c 'gate {seed}'"
await bob@gpu1 'ddocker ps -q | wc -l' '^2$'
as alice@gpu1 'ddocker submit --name large --no-code --gpus 2 pytorch gate'
await alice@gpu1 'ddocker queue --no-trunc' reserved
