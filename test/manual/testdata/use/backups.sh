# shellcheck shell=bash
cluster 2
notebook
as alice@gpu1 'ddocker run -d --name nb --node gpu1 -v work:/work notebook; ddocker exec nb sh -c "seq 1000 >/work/thesis.tex; seq 10 >/work/notes.txt"'

upto 'ddocker volume backup work now'
await alice@gpu1 'ddocker volume cp --from-backup work:/notes.txt -' notes.txt
as alice@gpu1 'ddocker exec nb sh -c "seq 2000 >/work/thesis.tex"'
