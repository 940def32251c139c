# The keys and values that b9b92cc13 added.
docker: {listener: discovered, exposed_by_default: true}
kubernetes: {server: "https://10.0.0.1:6443", listener: discovered, exclusive_hosts: true}
rollout: {directory: [/etc/apus, /srv/sites]}
listeners:
  discovered: {address: ":8080"}
  web:
    address: ":8081"
    routes:
      - match: {path_prefix: /static}
        files: {directory: /srv/app/public, links: [/srv/app/storage, /usr/share/javascript]}
      - match: {path_prefix: /db}
        rewrite: {path_prefix: /}
        fastcgi: {root: /srv/db, prefix: /db, scripts: ["/*.php"], resolve_root: false}
        pool: php
      - match: {path_prefix: /tool}
        rewrite: {path_prefix: /}
        pool: php
      - match: {path_prefix: /api}
        jwt: {jwks_url: "https://id.example/keys", any_audience: true}
        pool: app
      - protected_files: {/protected/: /srv/private}
        request_headers: {remove: [x-admin], remove_variants: off}
        pool: app
  api:
    address: ":8082"
    trusted_proxies: [10.0.0.0/8]
    trusted_headers: [x-forwarded-for, x-forwarded-host]
    jwt: {jwks_url: "https://id.example/keys", any_audience: true}
    pool: app
  writer: {address: ":5432", protocol: tcp, pool: writer}
pools:
  app:
    health_check: {path: /health, expected_statuses: [2xx, 404]}
    backends: ["10.0.0.1:8000"]
  php:
    fastcgi: {root: /srv/tool, prefix: /tool, scripts: ["/*.php"], resolve_root: true}
    backends: ["unix:/run/php/php-fpm.sock"]
  writer:
    single_active: {quorum: off}
    health_check: {type: tcp}
    backends: ["10.0.0.2:5432", "10.0.0.3:5432"]
