# shellcheck shell=bash
cluster 2
image pytorch
as alice@gpu1 'ddocker volume create --label ddocker.node=gpu1 scratch'
as bob@gpu1 'ddocker volume create --label ddocker.node=gpu1 cache'
as alice@gpu1 'ddocker run -d --name train --gpus 1:A100 -m 16g pytorch sleep infinity'

fails 'ddocker run -m 8'
