# shellcheck shell=bash
# The web server of busybox stands in for nginx.
cluster
# Between equal hosts, the choice of the standby is a matter of chance.
as root@gpu1 'ddocker node drain gpu2'
mkdir -p "$site/nginx/www"
echo 'Welcome to the lab' >"$site/nginx/www/index.html"
extra=$site/nginx image nginx:stable -c 'CMD ["sh", "-c", "trap exit TERM; httpd -f -h /www & wait"]'

upto 'ddocker why'
await alice@gpu1 'ddocker why site' 'it fails over'
upto 'ddocker ps'
crash gpu3
await alice@gpu1 'ddocker ps' '^site .*failed over'
await alice@gpu1 'curl -s gpu1:8080' Welcome
upto 'ddocker ps -a'
boot gpu3
await alice@gpu1 'ddocker ps -a' '^site-on-gpu3 .* False '

# A script that only waits stands in for vLLM.
upto 'ddocker run -d --name qwen'
mkdir -p "$site/vllm/usr/bin"
printf '#!/bin/sh\ntrap "exit 0" TERM\nsleep 1d &\nwait\n' | install /dev/stdin "$site/vllm/usr/bin/vllm"
extra=$site/vllm image vllm/vllm-openai
as alice@gpu1 'mkdir model; echo weights >model/model.safetensors; ddocker dataset create qwen3-8b model'
