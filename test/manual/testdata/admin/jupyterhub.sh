# shellcheck shell=bash
# test/jupyterhub runs the hub.
cluster 1
notebook
as root@gpu1 'ddocker tag notebook class-notebook'
fails 'ddocker run -d --rm --name second'
