#!/usr/bin/env bash
# systemctl: lets "lab.sh inside" start and stop NVIDIA's services on a host with GPUs, which has no systemd.
set -euo pipefail
case "${*%.service}" in
  'start nvidia-persistenced' | 'restart nvidia-persistenced') /run/lab/host.sh start_persistenced ;;
  'stop nvidia-persistenced') /run/lab/host.sh stop_persistenced ;;
  'start nvidia-cdi-refresh' | 'restart nvidia-cdi-refresh')
    [ -e /usr/lib/systemd/system/nvidia-cdi-refresh.service ] || { echo "Unit nvidia-cdi-refresh.service not found." >&2; exit 5; }
    /run/lab/host.sh need_uvm # the unit loads the modules first
    /run/lab/host.sh describe_cards /var/run/cdi/nvidia.yaml ;;
  *) echo "systemctl $*: a host of the lab has no systemd" >&2; exit 1 ;;
esac
