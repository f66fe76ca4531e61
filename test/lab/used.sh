# shellcheck shell=bash
# The part of lab.sh that gives three hosts a past, as machines have it before ddocker comes:
#
#   h1  the newest engine. Two RTX 4090: a desktop draws on the first, and "trainer" runs on the second
#   h2  the newest engine with overlay2, on a small disk that is half full. Three H100: the first is full
#       of leaked memory, and the stopped "notebook" had the second
#   h3  the installed engine. One RTX 3090, which the stopped "experiment" had, and the compose project "wiki"
#
# h1 and h2 each have a volume "data". Every container has a file /own with its name, and every
# volume a file "origin" with its host's name. Each host has its own image "env:latest", and older ones.

used() {
  local i jobs=()
  if [ -z "$(hosts)" ]; then
    DDOCKER_LAB_ENGINES="h2=overlay2 h3=installed ${DDOCKER_LAB_ENGINES:-}" DDOCKER_LAB_DISKS=${DDOCKER_LAB_DISKS:-h2=600m} up "${1:-3}"
    image
  fi
  build_driver
  [ "${DDOCKER_ENGINES:-}" = installed ] || build_toolkit
  for i in 1 2 3; do DOCKER_HOST=$(engine $i) "past_of_h$i" >/dev/null & jobs+=($!); done
  for i in "${jobs[@]}"; do wait "$i"; done
}

past_of_h1() {
  mkdir -p "$lab/h1/bin"
  cp -f /bin/sleep "$lab/h1/bin/Xorg"
  run 1 desktop "$lab/h1/bin/Xorg" infinity
  gpus 1 'gpu used=910 util=4 model=NVIDIA GeForce RTX 4090' "process pid=$(<"$lab/h1/desktop.pid") mem=880 type=G util=4" \
    'gpu model=NVIDIA GeForce RTX 4090'
  old_images 1
  old_container 1 trainer data --gpus device=1 --restart unless-stopped
}

past_of_h2() {
  local model='model=NVIDIA H100 80GB HBM3'
  gpus 2 "gpu used=74010 $model" 'process pid=4000000 mem=74000' "gpu $model" "gpu $model"
  old_images 2
  old_container 2 notebook data --gpus device=1 --restart unless-stopped
  docker stop notebook
  if has_small_disk 2; then
    in_box h2 fallocate -l "$(in_box h2 df -k "$lab/h2/data" | awk 'END {print int($2 / 2) - $3}')k" "$lab/h2/data/old-files"
  fi
}

past_of_h3() {
  gpus 3 'gpu model=NVIDIA GeForce RTX 3090'
  old_images 3
  old_container 3 experiment thesis --gpus all --restart on-failure
  docker stop experiment
  mkdir -p "$lab/h3/wiki"
  cat >"$lab/h3/wiki/docker-compose.yml" <<YAML
services:
  web: {image: env, restart: always, container_name: wiki-web, command: [sh, -c, '$idle'], ports: ["8080:80"]}
  db: {image: env, restart: always, container_name: wiki-db, command: [sh, -c, '$idle'], volumes: ["pages:/v"]}
volumes: {pages: {}}
YAML
  PATH=/usr/libexec/docker/cli-plugins:$PATH docker-compose -f "$lab/h3/wiki/docker-compose.yml" up -d 2>&1
  docker exec wiki-web sh -c 'echo wiki-web >/own'
  docker exec wiki-db sh -c 'echo wiki-db >/own; echo h3 >/v/origin'
}

idle='trap "exit 0" TERM; sleep 99999999 & wait'

old_container() { # old_container I NAME VOLUME FLAG…
  docker run -d --name "$2" -v "$3:/v" "${@:4}" env sh -c "$idle"
  docker exec "$2" sh -c "echo $2 >/own; echo h$1 >/v/origin"
}

old_images() { # old_images I: one without a name, one that nothing uses, and one whose name all hosts have
  local name
  docker run --name old busybox dd if=/dev/urandom of=/packages bs=1M count=4 2>&1
  for name in "" "paper-h$1:2023" env; do docker commit -c 'CMD ["/bin/sh"]' -c "LABEL edition=h$1-$name" old $name; done
  docker rm old
}
