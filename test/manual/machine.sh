#!/usr/bin/env bash
# machine NAME LAB NUMBER: runs inside a host of the lab before each page, and makes the host look like a reader's machine.
set -euo pipefail
name=$1 lab=$2 dir=$2/h$3
tr '\0' '\n' </proc/1/cmdline | grep -xF "$dir" >/dev/null || { echo "machine: this is not the host $dir" >&2; exit 1; }

if [ ! -d /run/site ]; then
  mkdir -p /run/site/home /run/ddocker
  hostname "$name"

  # Of this machine's homes, only that with the checkout stays: it has the engines.
  mount -nt tmpfs -o mode=755 tmpfs /run/site/home
  if [[ $0 =~ ^/home/[^/]+ ]]; then
    mkdir "/run/site${BASH_REMATCH[0]}"
    mount -n --rbind "${BASH_REMATCH[0]}" "/run/site${BASH_REMATCH[0]}"
  fi
  mount -n --move /run/site/home /home

  # A host with GPUs has its own /etc and /usr already.
  if [ "$name" = laptop ]; then
    for own in /etc /usr; do
      mkdir -p /run/site/{upper,work}$own
      mount -nt overlay -o "lowerdir=$own,upperdir=/run/site/upper$own,workdir=/run/site/work$own" overlay $own
    done
  else
    ln -s "$dir/ddocker.sock" /run/ddocker/
    ln -s "$dir/docker.sock" /run/
    sed -E "s/^(MemTotal|MemFree|MemAvailable):.*/\1: $((256 << 20)) kB/" /proc/meminfo >/run/site/meminfo
    mount -n --bind /run/site/meminfo /proc/meminfo
  fi
  ln -sf "$lab/ddocker" /usr/local/bin/ddocker

  : >/run/site/hosts
  mount -n --bind /run/site/hosts /etc/hosts
fi

net=$(<"$lab/net")
printf '%s\n' '127.0.0.1 localhost' "$net.1 gpu1" "$net.2 gpu2" "$net.3 gpu3" "$net.4 laptop" >/run/site/hosts

# The people of this machine may have the same names as ours.
for file in passwd group; do
  awk -F: '($3 < 1000 || $3 == 65534) && $1 != "ddocker"' /etc/$file >/run/site/$file
  cat /run/site/$file >/etc/$file
done
echo ddocker:x:6700:alice,bob >>/etc/group
id=6700
for user in alice bob carol; do
  echo "$user:x:$((++id)):$id::/home/$user:/bin/bash" >>/etc/passwd
  echo "$user:x:$id:" >>/etc/group
done

# Each page has new homes.
homes=$lab/site/hosts
[ "$name" != laptop ] || homes=$lab/site/laptop
for user in root alice bob carol; do
  ! mountpoint -q /home/$user || umount -nl /home/$user
  mkdir -p /home/$user
  mount -n --bind "$homes/$user" /home/$user
done
