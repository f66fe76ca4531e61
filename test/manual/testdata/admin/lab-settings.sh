# shellcheck shell=bash
# The page's settings, without the sizes that depend on this machine's cores, and without /nfs, which it lacks.
sed -n '/^{/,/^}/p' ../../docs/admin/lab-settings.md | grep -Ev 'RTX|"CPU only"|"buffer"|/nfs/' >"${site:?}/info.json"
grep -v '"limits"' "$site/info.json" | settings
cluster
image ubuntu:24.04
put root@gpu1 info.json <"$site/info.json"
