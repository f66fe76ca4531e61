# shellcheck shell=bash
healthy='gpu mem=81920 model=NVIDIA A100-SXM4-80GB'
# Without encryption, doctor says the same whether or not this machine's kernel has WireGuard.
settings <<<'{"network_encryption": "off"}'
cluster
lab gpus 2 "$healthy" "gpu fault=15 ${healthy#gpu }"
await root@gpu1 'ddocker nvidia-smi' lost
fails 'ddocker doctor'

lab gpus 2 "$healthy" "$healthy"
await root@gpu1 'ddocker doctor && echo healthy' healthy
