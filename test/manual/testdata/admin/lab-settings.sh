# shellcheck shell=bash
# The page's settings, without the sizes that depend on this machine's cores, and without /nfs, which it lacks.
sed -n '/^{/,/^}/p' ../../docs/admin/lab-settings.md | grep -Ev 'RTX|"CPU only"|"buffer"|/nfs/' >"${site:?}/info.json"
# These homes are not on NFS either, of which an apply would warn. So they are mounted only after the page's apply.
grep -v '"-v /home/' "$site/info.json" >"$site/homeless.json"
grep -v '"limits"' "$site/homeless.json" | settings
cluster
image ubuntu:24.04
put root@gpu1 info.json <"$site/homeless.json"
as root@gpu1 'ddocker user add carol -o carol.tar'

upto 'ddocker run'
put root@gpu1 info.json <"$site/info.json"
as root@gpu1 'ddocker config apply --yes info.json'
