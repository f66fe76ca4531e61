# shellcheck shell=bash
lab disk 2 200m
cluster 2
mkdir "${site:?}/large"
head -c 10M /dev/urandom >"$site/large/packages"
extra=$site/large image ubuntu:24.04
as alice@gpu1 'ddocker run --rm --node gpu1 -v work:/work busybox dd if=/dev/zero of=/work/data bs=1M count=40'
as bob@gpu1 'ddocker run -d --name train --init --node gpu2 -v checkpoints:/c ubuntu:24.04 sleep infinity'
as bob@gpu1 'ddocker exec train dd if=/dev/zero of=/c/epoch-1.pt bs=1M count=80'
await root@gpu1 "ddocker nodes --filter name=gpu2 --format '{{lt .DiskFreeBytes 120000000}}'" true

upto 'ddocker nodes'
free=$(lab inside 2 df -m --output=avail "$DDOCKER_LAB/h2/data" | tail -1)
as bob@gpu1 "ddocker exec train dd if=/dev/zero of=/c/epoch-2.pt bs=1M count=$((free - 5))"
await root@gpu1 'ddocker nodes' 'full'

upto 'ddocker dataset rm'
as alice@gpu1 'mkdir scans; echo scan >scans/1.png; ddocker dataset create scans ./scans; ddocker dataset share scans'
as bob@gpu1 'ddocker run --name nb --node gpu1 --data alice/scans:/scans ubuntu:24.04 true'
