# shellcheck shell=bash
cluster 1
image pytorch
as alice@gpu1 'mkdir study; cd study'
put alice@gpu1 train.py <<'END'
[ "$2" = 1 ] || { echo "ValueError: the loss is NaN"; exit 3; }
END
