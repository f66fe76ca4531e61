# shellcheck shell=bash
cluster 1
notebook
login alice
as alice@laptop 'ddocker run -d --name nb --gpus 1 notebook; echo "try a smaller batch" >notes.txt'
await alice@laptop 'ddocker exec nb netstat -ltn' 8888

upto 'ddocker notices'
as alice@laptop 'ddocker submit --no-code --name train notebook true; ddocker jobs wait train'
await alice@laptop 'ddocker notices' train
