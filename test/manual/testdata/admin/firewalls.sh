# shellcheck shell=bash
spoil # the rules stay
cluster
mkdir -p "${site:?}/web/www"
echo Hello >"$site/web/www/index.html"
extra=$site/web image my-site -c 'CMD ["httpd", "-f", "-h", "/www"]'

upto curl
await alice@laptop 'curl -sS http://gpu1:8080' Hello
upto iptables
upto curl
await alice@laptop 'curl -s http://gpu1:8080 || echo refused' refused
await alice@gpu1 'curl -sS http://gpu1:8080' Hello
