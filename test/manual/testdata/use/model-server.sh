# shellcheck shell=bash
# A script that only waits stands in for vLLM.
cluster 1
mkdir -p "$site/vllm/usr/bin"
printf '#!/bin/sh\ntrap "exit 0" TERM\nsleep 1d &\nwait\n' | install /dev/stdin "$site/vllm/usr/bin/vllm"
extra=$site/vllm image vllm/vllm-openai
as alice@gpu1 'mkdir model; echo weights >model/model.safetensors; ddocker dataset create qwen3-8b model'
