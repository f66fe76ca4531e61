# shellcheck shell=bash
cluster 1
image pytorch
