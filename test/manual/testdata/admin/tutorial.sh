# shellcheck shell=bash
# TestREADME in test/e2e types the blocks of sh, which make this cluster.
driver=('driver 580.95.05' 'cuda 13.0')
gpus gpu1 "${driver[@]}" 'gpu model=NVIDIA GeForce RTX 3090'
gpus gpu2 "${driver[@]}" 'gpu mem=81920 model=NVIDIA A100-SXM4-80GB' 'gpu mem=81920 model=NVIDIA A100-SXM4-80GB'
cluster 2
image pytorch/pytorch:2.15.0-cuda13.2-cudnn9-runtime
as alice@gpu1 'mkdir study; cd study'
put alice@gpu1 train.py <<'END'
gate
case $1 in 0.1) loss=24 ;; 0.01) loss=31 ;; *) loss=38 ;; esac
echo "lr $1: loss 0.$loss"
END

upto 'ddocker jobs lr'
# A member's memory is measured only every few seconds.
await alice@gpu1 "ddocker jobs lr --format '{{.PeakMemory}}' | grep -c iB" '^2$'
upto 'ddocker jobs wait lr'
release
