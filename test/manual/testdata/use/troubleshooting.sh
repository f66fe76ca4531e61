# shellcheck shell=bash
cluster 1
image pytorch
put alice@gpu1 study/train.py <<<'echo "ModuleNotFoundError: No module named '\''timm'\''"; exit 1'
as alice@gpu1 'cd study; ! ddocker run --name train --code . pytorch python train.py'
as alice@gpu1 '! ddocker run --name prep -m 64m pytorch tail /dev/zero'
as bob@gpu1 'ddocker run -d --name nb pytorch gate'

upto 'ddocker notices'
as alice@gpu1 'ddocker submit --no-code --name lr pytorch true; ddocker jobs wait lr'
await alice@gpu1 'ddocker notices' lr

upto 'ddocker ps'
as alice@gpu1 'ddocker jobs rm lr'

fails 'ddocker run -d --name nb'
