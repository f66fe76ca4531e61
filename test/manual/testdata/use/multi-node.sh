# shellcheck shell=bash
cluster
image pytorch
