# shellcheck shell=bash
# The image nginx is a web server of busybox.
cluster 2
mkdir -p "$site/nginx/www"
echo 'Welcome to nginx!' >"$site/nginx/www/index.html"
extra=$site/nginx image nginx -c 'CMD ["httpd", "-f", "-h", "/www"]'

upto 'ddocker run --rm --network shop'
await alice@gpu1 'ddocker exec api netstat -ltn' ':80 '

upto curl
await alice@gpu1 'curl -s http://gpu1:8080' Welcome
