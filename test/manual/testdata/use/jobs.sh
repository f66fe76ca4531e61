# shellcheck shell=bash
cluster 1
image pytorch
as alice@gpu1 'mkdir study; cd study'
put alice@gpu1 train.py <<'END'
echo "training with lr $2 and seed $4"
gate
[ "$2" != 10 ] || { echo "ValueError: the loss is NaN"; exit 1; }
mkdir -p out; echo weights >out/model.pt
case $2 in 1e-3) loss=3 acc=0 ;; *) loss=2 acc=3 ;; esac
echo "{\"loss\": 0.$loss$((6 - $4)), \"acc\": 0.9$((acc + $4))}"
END
put alice@gpu1 prepare.py <<<'gate; mkdir out; echo tokens >out/tokens'
put alice@gpu1 fit.py <<<'mkdir out; cp /data/tokens out/model.pt'
printf '%s\n' model,lr resnet,1e-3 vit,3e-4 | put alice@gpu1 ../runs.csv

# A member's memory is measured only every few seconds.
await_peak() { await alice@gpu1 "ddocker jobs $1 --format '{{.PeakMemory}}' | grep -c iB" '^2$'; }

upto 'ddocker jobs lr'
await_peak lr
upto 'ddocker jobs wait lr'
release
upto "ddocker jobs --sort loss 'trial"
as alice@gpu1 'ddocker jobs wait trial'
upto 'ddocker submit --like'
hold
upto 'cat ../runs.csv'
release
as alice@gpu1 'ddocker jobs wait more'
upto 'ddocker submit --name big'
hold
upto 'ddocker jobs wait big'
await_peak big
release
fails 'ddocker jobs wait big'
upto 'ddocker jobs retry'
as alice@gpu1 'sed -i /NaN/d train.py'
upto 'ddocker submit --name prep'
hold
upto 'ddocker logs report'
release
as alice@gpu1 'ddocker jobs wait report'
fails 'ddocker logs lr-2'
