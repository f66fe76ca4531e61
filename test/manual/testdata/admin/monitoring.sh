# shellcheck shell=bash
# The hours are written into the file of an earlier day, which docs/dev/formats.md describes.
tally() { # tally KIND USER MINUTES: so many GPU-minutes in each quarter of an hour
  printf '{"kind": "%s", "user": "%s", "model": "NVIDIA GeForce RTX 3090", "ms": [%s]}' "$1" "$2" "$(seq 96 | sed "s/.*/$(($3 * 60000))/" | paste -sd,)"
}
mkdir -p "$DDOCKER_LAB/h1/state/usage"
echo "{\"tallies\": [$(tally held alice 15), $(tally worked alice 14), $(tally waited alice 1),
  $(tally held bob 10), $(tally worked bob 2), $(tally asleep bob 5), $(tally free '' 5)]}" \
  >"$DDOCKER_LAB/h1/state/usage/$(date -ud '3 days ago' +%F).json"
# Without encryption, doctor says the same whether or not this machine's kernel has WireGuard.
settings <<<'{"network_encryption": "off"}'
cluster 1

# The second host joins only now, or its free GPUs would show in the hours.
upto 'ddocker doctor'
join gpu2
await root@gpu1 'ddocker nodes' 'gpu2 .* alive .* 2/2 A100'
healthy='gpu mem=81920 model=NVIDIA A100-SXM4-80GB'
lab gpus 2 "$healthy" "gpu fault=15 ${healthy#gpu }"
await root@gpu1 'ddocker nvidia-smi' lost
fails 'ddocker doctor'

lab gpus 2 "$healthy" "$healthy"
await root@gpu1 'ddocker doctor && echo healthy' healthy

upto curl
notebook
as alice@gpu1 'ddocker run -d --name train --gpus device=0 notebook'
