# shellcheck shell=bash
gpus gpu2 'gpu mem=81920 model=NVIDIA A100-SXM4-80GB'
gpus gpu3 'gpu mem=81920 model=NVIDIA A100-SXM4-80GB'
cluster
notebook
# Between equal hosts, the choice is a matter of chance. So drains leave one host for each move, and one for the backups.
as root@gpu1 'ddocker node drain gpu3'

upto 'ddocker move'
as alice@gpu1 'ddocker exec nb sh -c "seq 1000 >/work/thesis.tex; seq 10 >/work/notes.txt"'

upto 'ddocker start nb'
as root@gpu1 'ddocker node activate gpu3'
await alice@gpu1 'ddocker nodes' '^gpu3 .* 1/1 A100'
as alice@gpu1 'ddocker stop nb'
as bob@gpu1 'ddocker run -d --name train --gpus 1 --node gpu2 notebook'

upto 'ddocker volume backup work 24h'
as bob@gpu1 'ddocker rm -f train'
as root@gpu1 'ddocker node drain gpu1'

upto 'ddocker volume backup work now'
await alice@gpu1 'ddocker volume cp --from-backup work:/notes.txt -' notes.txt
as alice@gpu1 'ddocker exec nb sh -c "seq 2000 >/work/thesis.tex"'

upto 'ddocker backup ls'
as alice@gpu1 'ddocker exec nb sh -c "echo installed >/package"; ddocker backup nb now'
