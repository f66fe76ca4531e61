# shellcheck shell=bash
machines
for host in gpu1 gpu2; do
  as root@$host "docker run --rm -v data:/data busybox touch /data/from-$host"
done
as root@gpu2 'docker run -d --name notebook --init --gpus device=0 -v thesis:/thesis busybox sleep infinity'
as root@gpu2 'docker exec notebook touch /thesis/chapter1.tex'

agent gpu1
as root@gpu1 'ddocker token' >"${site:?}/token"
join gpu2
