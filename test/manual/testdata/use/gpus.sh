# shellcheck shell=bash
limits() { settings <<<'{"buffer": {"cpu": 0, "mem": 0}, "limits": {"*": {"gpus": 2, "idle": "2h", "time": "72h"}'"$1}}"; }
limits ''
cluster 2
mkdir "$site/code"
echo gate >"$site/code/train.py"
extra=$site/code image pytorch
as bob@gpu1 "ddocker run -d --name bert --gpus 2:A100 pytorch sh -c 'trap exit TERM; sleep 1d & wait'"

upto 'ddocker ps -a'
limits ', "bob": {"gpus": 1}'
as root@gpu1 "ddocker config apply $DDOCKER_LAB/info.json"
await alice@gpu1 'ddocker ps' '^train '
