# shellcheck shell=bash
# registry.py stands in for a private registry. Only gpu1 reaches it, so gpu2 must get the image from gpu1.
cluster 2
image pytorch
as alice@gpu1 'mkdir mnist more digits; head -c 900000 /dev/zero >mnist/images; seq 600 >mnist/labels; seq 100 >more/test-labels; cd digits'
put alice@gpu1 train.py <<'END'
echo "read $(wc -l </data/labels) images"
mkdir out; echo weights >out/model.pt
END

upto 'ddocker dataset ls'
await alice@gpu1 'ddocker dataset ls' '^model .*gpu1,gpu2'

upto 'ddocker login'
name=registry.example.com
tar -c -C "$site/image" . >"$site/layer.tar"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$name -addext subjectAltName=DNS:$name -out "$site/ca.crt" -keyout "$site/key"
as root@gpu1 "echo 127.0.0.1 $name >>/etc/hosts; install -Dt /etc/docker/certs.d/$name $site/ca.crt"
lab run 1 registry /usr/bin/python3 "$here/testdata/use/registry.py" "$site/layer.tar" "$(go env GOARCH)" "$site"/{ca.crt,key}
await root@gpu1 "curl -ksi https://$name/v2/" 401
as alice@gpu1 'echo sesame >~/token'
upto 'ddocker run'
lab kill 1 registry
