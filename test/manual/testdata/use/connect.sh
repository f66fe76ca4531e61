# shellcheck shell=bash
cluster 1
notebook
login alice
as alice@laptop 'ddocker run -d --name nb --gpus 1 notebook; echo "try a smaller batch" >notes.txt'
await alice@laptop 'ddocker exec nb netstat -ltn' 8888
