# shellcheck shell=bash
settings <<<'{"limits": {"*": {"gpus": 2}}}'
cluster 2
notebook
as root@gpu1 'gpasswd -d bob ddocker'
as alice@gpu1 'ddocker run -d --name notebook --gpus 1 --node gpu1 notebook'
as alice@gpu1 'ddocker run -d --name train --gpus 1 --node gpu2 -v results:/results notebook'
as alice@gpu1 'ddocker exec train dd if=/dev/zero of=/results/model.pt bs=1M count=20'
as alice@gpu1 'ddocker submit --no-code --name lr notebook echo loss 0.24; ddocker jobs wait lr'

upto 'ddocker logs'
install -o 6702 -m 600 "${site:?}/hosts/root/bob.tar" "$site/laptop/bob/"
as bob@laptop 'ddocker login bob.tar'
fails 'ddocker logs'

upto 'ddocker user ls'
as alice@gpu1 'ddocker jobs rm lr'
fails 'ddocker run --rm --cap-add'

upto 'ddocker user rm'
await root@gpu1 'ddocker user rm alice --to bob --dry-run' '^given +volume +results +alice +gpu2 +bob'

upto 'ddocker audit'
as bob@laptop 'ddocker stop train'
