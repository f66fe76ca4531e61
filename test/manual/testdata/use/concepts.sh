# shellcheck shell=bash
cluster 2
image pytorch
as alice@gpu1 'ddocker volume create --label ddocker.node=gpu1 scratch'
as bob@gpu1 'ddocker volume create --label ddocker.node=gpu1 cache'
