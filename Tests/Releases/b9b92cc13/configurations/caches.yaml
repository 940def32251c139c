# The keys that 180fe952 added.
node: {cache_memory: 64MiB}
listeners:
  web:
    address: "0.0.0.0:80"
    cache: {ttl: 1m, max_ttl: 1h, stale_while_revalidate: 10s, stale_if_error: 5m}
    routes:
      - match: {path_prefix: /news}
        cache: {ttl: {200: 10m, 404: 30s}, max_ttl: 2h, stale_while_revalidate: 20s, stale_if_error: 15m}
        pool: web
      - {match: {path_prefix: /static}, cache: true, pool: web}
      - {match: {path_prefix: /rooms}, cache: off, pool: rooms}
      - pool: web
  games: {address: "0.0.0.0:7000", protocol: tcp, pool: games}
pools:
  web:
    health_check: {path: /health, drain_statuses: [404, 502-503]}
    sticky: {cookie: {}, on_full: wait}
    backends: ["10.0.0.1:80"]
  rooms:
    sticky:
      table: {key: ["${query:room}", {header: x-room}, {cookie: room}, path], ttl: 1h, limit: 5000}
      on_full: move
    backends: ["10.0.1.1:80", "10.0.1.2:80"]
  games:
    sticky: {table: {}}
    backends: ["10.0.2.1:7000", "10.0.2.2:7000"]
