# shellcheck shell=bash
limits() { settings <<<'{"buffer": {"cpu": 0, "mem": 0}, "limits": {"*": {"gpus": 2, "idle": "2h", "time": "72h"}'"$1}}"; }

# Lines in the simulated driver's file stand in for programs that allocate GPU memory.
use() { # use MIB_OF_NB MIB_OF_LAB
  mapfile -t pids < <(as root@gpu1 "docker inspect -f '{{.State.Pid}}' nb lab")
  lab gpus 1 "gpu used=$(($1 + $2)) util=35 $model" "process pid=${pids[0]} mem=$1" "process pid=${pids[1]} mem=$2" "gpu $model"
}
model='model=NVIDIA GeForce RTX 3090'

limits ''
cluster 2
notebook
mkdir "$site/code"
echo gate >"$site/code/train.py"
extra=$site/code image pytorch
as bob@gpu1 "ddocker run -d --name bert --gpus 2:A100 pytorch sh -c 'trap exit TERM; sleep 1d & wait'"
fails 'ddocker run --rm --gpus 1 -e'

upto 'ddocker ps -a'
limits ', "bob": {"gpus": 1}'
as root@gpu1 "ddocker config apply $DDOCKER_LAB/info.json"
await alice@gpu1 'ddocker ps' '^train '

upto 'ddocker nvidia-smi'
use 5120 2048
upto 'ddocker why nb'
use 11264 2048
await alice@gpu1 'ddocker inspect -f "{{.State.Running}}" nb' false
lab gpus 1 "gpu used=2048 $model" "process pid=${pids[1]} mem=2048" "gpu $model"
await alice@gpu1 'ddocker why --gpus 1,share=14g --format "{{.Verdict}}"' now
