#!/usr/bin/env bash
# demo: starts three hosts on this machine and one cluster on them, and shows what it looks like.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cd "$here/../.."
lab=test/lab/lab.sh
export DDOCKER_ENGINES=installed
# on shows a command as one would type it on host $1, and runs it there.
on() {
  local i=$1 word line=; shift
  for word; do [[ $word != *' '* ]] || word="'$word'"; line+=" $word"; done
  printf '\n\033[1mh%s$%s\033[0m\n' "$i" "$line"
  "$lab" exec "$i" "$@"
}

trap 'echo "demo: failed; "make demo-down" removes the hosts" >&2' ERR
echo "Starting three hosts, each with its own Docker Engine, and one cluster on them…"
"$lab" up 3
"$lab" image
echo "Two hosts get simulated GPUs. ddocker reads them like real ones."
"$lab" gpus 1 'gpu model=NVIDIA TITAN Xp' 'gpu model=NVIDIA TITAN Xp' 'link 0 1 nvlink'
"$lab" gpus 2 'gpu mem=81920 model=NVIDIA A100-SXM4-80GB'
"$lab" agents

now=$(date +%H%M%S)
on 1 ddocker nodes
on 1 ddocker create --type 2 --ports 1 --image busybox:latest --name "hello-$now"
echo
echo "A sweep of four members, for the two GPUs that are left:"
on 2 ddocker submit --no-code --name "lr-$now" --gpus 1 --each lr=0.1,0.01 --each seed=1..2 \
  busybox sh -c 'echo training with lr={lr} seed={seed}; sleep 60'
on 3 ddocker queue
on 3 ddocker nvidia-smi

cat <<TEXT

Any host takes any command. To use the cluster from this shell (as root):

  export DDOCKER_HOST=$("$lab" exec 1 printenv DDOCKER_HOST) PATH=$PWD/bin:\$PATH

  ddocker web                  the cluster in your browser
  ddocker jobs lr-$now       the sweep; each member takes a minute
  ddocker logs lr-$now       its output
  ddocker exec hello-$now    a shell in a container, wherever it runs
  ddocker create               asks for type, ports, image and name
  $lab cut 3        unplugs host 3; "mend 3" plugs it in again

"make demo-down" removes everything.
TEXT
