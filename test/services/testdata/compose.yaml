name: shop
services:
  proxy:
    image: traefik
    command:
      - --global.checkNewVersion=false
      - --providers.docker.exposedByDefault=false
      - --providers.docker.endpoint=tcp://${PROXY_HOST}:7722
      - --providers.docker.tls.ca=/run/secrets/ca
      - --providers.docker.tls.cert=/run/secrets/cert
      - --providers.docker.tls.key=/run/secrets/key
    secrets: [ca, cert, key]
    ports: ["8080:80"]
    labels: {ddocker.node: h1}
    restart: always
  web:
    image: busybox
    command: sh -c 'cat /greeting /etc/hostname >/tmp/index.html; exec busybox httpd -f -p 8000 -h /tmp'
    init: true
    configs: [greeting]
    deploy: {replicas: 3}
    labels:
      ddocker.failover: "true"
      traefik.enable: "true"
      traefik.http.routers.web.rule: PathPrefix(`/`)
      traefik.http.services.web.loadbalancer.server.port: "8000"
    restart: always
  redis:
    image: redis
    command: redis-server --dir /data --appendonly yes --appendfsync always --protected-mode no
    volumes: ["data:/data"]
    labels: {ddocker.backup: 24h}
    restart: always
volumes:
  data:
configs:
  greeting: {content: "hello from "}
secrets:
  ca: {environment: LOGIN_CA}
  cert: {environment: LOGIN_CERT}
  key: {environment: LOGIN_KEY}
