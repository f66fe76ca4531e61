# shellcheck shell=bash
# The script changes the simulated GPUs, as a reset would.
a100='gpu mem=81920 model=NVIDIA A100-SXM4-80GB'
gpus gpu2 "$a100" 'gpu mem=81920 used=74010 model=NVIDIA A100-SXM4-80GB' 'process pid=4000000 mem=74000'
cluster 2
notebook
as alice@gpu1 'ddocker run -d --name nb --gpus 1 --node gpu1 notebook'
await root@gpu1 'ddocker doctor || true' 'GPU 1 is busy'
fails 'ddocker doctor'

upto 'ddocker node activate'
lab gpus 2 "$a100" "$a100"
