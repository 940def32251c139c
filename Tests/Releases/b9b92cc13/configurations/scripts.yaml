# The keys that c32ae21a added.
log:
  access:
    mask_client: true
    outputs:
      - {to: /var/log/apus/errors.log, match: [{status: 5xx}, {failed: true}, {slower: 1s}]}
      - {to: /var/log/apus/shop.log, match: {host: shop.example, listener: web}}
      - {to: stdout, match: {except_host: shop.example}, sample: 1%}
certificates: {acme_server: letsencrypt-staging, on_demand: {ask: "http://127.0.0.1:8000/allowed"}}
listeners:
  web:
    address: ":8443"
    tls: {on_demand: true}
    trusted_proxies: [10.0.0.0/8]
    trusted_hops: 2
    routes:
      - match: {path_prefix: /wiki}
        request_headers: {remove_cookies: [_ga, "_ga_*"]}
        fastcgi: {root: /srv/wiki, scripts: [/wiki/index.php], path_info: true, fallback: /wiki/index.php, params: {SITE: wiki}}
        pool: php
      - pool: php
pools:
  php:
    fastcgi: {root: /srv/shop, scripts: ["/*.php"], path_info: true, fallback: /index.php, params: {SERVER_SOFTWARE: nginx}}
    backends: ["10.0.0.1:9000"]
