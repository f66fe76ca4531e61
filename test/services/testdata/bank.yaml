name: bank
services:
  db:
    image: postgres
    user: postgres
    init: true
    stop_signal: SIGINT
    environment: {PGDATA: /data/pg}
    command:
      - sh
      - -ec
      - |
        [ -e /data/pg ] || initdb --no-sync --no-locale --waldir /wal/pg --wal-segsize 1
        # Below an init, the server's process ID varies. The load may get the one that a backup's lock file names.
        rm -f /data/pg/postmaster.pid
        # The load: up to fifty commits a second, from the moment that the table exists.
        while sleep 1; do
          echo 'insert into payments select coalesce(max(n), 0) + 1, random() from payments \watch 0.02' | psql -q || true
        done &
        exec postgres -c listen_addresses= -c shared_buffers=4MB -c min_wal_size=2MB -c max_wal_size=4MB -c checkpoint_timeout=30
    volumes: ["data:/data", "wal:/wal"]
    labels: {ddocker.backup: 24h, ddocker.backup.keep: "7"}
    restart: always
  sidecar:
    image: postgres
    init: true
    command: sh -c 'sleep 1d'
    volumes: ["data:/data:ro"]
    depends_on: [db]
    restart: always
volumes:
  data:
  wal:
