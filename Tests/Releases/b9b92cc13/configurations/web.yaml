node:
  name: lb-1
  host: host-1.example
  zone: east
  threads: 4
  state_directory: /srv/apus
  max_connections: 20000
  max_requests: 5000
  max_memory: 2GiB

cluster:
  name: blue
  address: "[::]:7946"
  advertise: 10.0.0.5:7947
  join: [10.0.0.6:7946, "[2001:db8::6]:7946", lb-3.example:7946]
  key_file: /etc/apus/cluster.key
  gossip_interval: 250ms
  join_timeout: 20s

health: {socket: health, address: "0.0.0.0:9902"}
admin: {address: "10.0.0.5:9901", commands: all, hosts: [lb.example.com], token_file: /etc/apus/admin.token}
metrics: {address: "10.0.0.5:9903"}
drain: {notice: 1s, deadline: 1m}
log:
  level: debug
  access: {to: syslog, format: "${client_ip} ${status}", redact: false}
  max_message_size: 4KiB
  syslog: {address: "10.0.0.9:514", facility: local3, tag: edge, transport: tcp}
include: conf.d/*.yaml
rollout: {directory: /srv/shared, token_file: /etc/apus/rollout.token}
resolver: {servers: ["10.0.0.53:5353"], timeout: 3s, interval: {min: 2s, max: 1m}, hold: {empty: 20s, failed: 2h}}
docker: {socket: /run/engine.sock, listener: discovered}

certificates:
  acme_server: {url: "https://ca.example/directory", ca: /etc/apus/ca.pem}
  account: {key_id: account-1, hmac_file: /etc/apus/account.key}
  chain: Example Root
  email: ops@shop.example
  profile: shortlived
  dns: {exec: {present: /etc/apus/present, cleanup: /etc/apus/cleanup}, wait: 45s}

traces:
  to: https://otlp.example/otlp
  ca: /etc/apus/collector.pem
  headers: {x-tenant: blue}
  attributes: {deployment.environment.name: production}
  queue: 8MiB
  sample: {share: 10%, parent: ignore, header: x-trace}

kubernetes:
  server: https://10.0.0.1:6443
  ca: /etc/apus/kubernetes.pem
  token_file: /etc/apus/kubernetes.token
  listener: [discovered, quic]
  class: edge
  controller: example.com/ingress
  without_class: true
  config_map: apus/settings
  default_certificate: apus/wildcard
  exclusive_hosts: true
  external_hosts: ["*.example.com"]
  namespace_selector: team=shop
  publish_service: apus/apus
  gateways: {controller: example.com/gateway, service: apus/apus, first_port: 20000, annotations: {team: shop}}

maps:
  moved: {key: "${path}", exact: {/a: /b}, prefix: {/c: /d}, regex: {"^/e(.*)$": "/f${1}"}, ignore_case: true}
  site: {key: "${host}", hosts: {"*.example.com": web}, default: next}
  country: {key: "${client_ip}", networks: {192.0.2.0/24: de}}
  plan: {key: "${header:x-plan}", exact: {gold: "1"}}

listeners:
  web:
    socket: http
    address: "[::]:8443"
    http2: false
    limits: {header_size: 64KiB, header_count: 50, body_size: 1GiB, concurrent_streams: 10, min_rate: 500B}
    timeouts: {head: 3s, body: 250ms, idle: 2m}
    max_connections: 15000
    max_requests: 2000
    rate_limit: {requests: 100, per: 10s, burst: 50, except: [10.1.0.0/16], key: {header: X-Api-Key}}
    upgrades: [websocket, spdy/3.1]
    accept_proxy: [10.0.0.0/8, "2001:db8::/32", unix]
    trusted_proxies: 10.0.1.7
    trusted_headers: [x-real-ip]
    accept_from: [10.0.0.0/8, "2001:db8::/32", unix]
    via: edge
    tls:
      certificates: [/etc/apus/both.pem, {certificate: /etc/apus/web.pem, key: /etc/apus/web.key}]
      minimum_version: 1.2
      ciphers: [ECDHE-RSA-AES128-GCM-SHA256]
      client_certificates: {ca: /etc/apus/clients.pem, mode: optional, crl: /etc/apus/revoked.pem, verify_depth: 2}
      hsts: {max_age: 8760h, include_subdomains: true, preload: true}
      handshakes: {limit: 100, timeout: 5s}
    routes:
      - match:
          host: [API.example.com, "*.example.com"]
          path_prefix: /v1
          methods: [GET, HEAD]
          headers: {X-One: "1", x-two: {exact: "2"}, x-three: {prefix: a}, x-four: {regex: ".*b"}, x-five: {present: true}}
          cookies: {one: "1", two: {exact: "2"}, three: {prefix: a}, four: {regex: ".*b"}, five: {present: false}}
          query: {one: "1", two: {exact: "2"}, three: {prefix: a}, four: {regex: ".*b"}, five: {present: true}}
          body: {json_pointer: /a~1b/0, equals: 5, limit: 16KiB}
        rewrite: {path_prefix: /v2, host: "api.internal:8080"}
        request_headers: {set: {x-env: prod}, add: {x-via: [a, b]}, remove: [x-debug]}
        response_headers: {set: {x-frame-options: DENY}, add: {vary: x-one}, remove: server}
        mirror: {pool: next, percent: 10, body_size: 1KiB}
        timeouts: {response: 5s, idle: 10s, body: 15s, tunnel: 20s}
        limits: {body_size: unlimited}
        retries: {on: [reset, 503], attempts: 2, wait: 10ms, per_try_timeout: 50ms, hedge: true, non_idempotent: true}
        rate_limit: {requests: 5, per: 1m, burst: 1, except: [10.2.0.0/16], key: {cookie: session}}
        upgrades: off
        pool: web
      - match: {path: /exact, body: {form_field: tenant, prefix: a}}
        rewrite: {path: /other, query: {set: {a: b}, remove: [c]}}
        rate_limit: {requests: 7, key: {header: x-user}}
        pools: [{pool: web, weight: 95}, {pool: next}, {status: 503, weight: 2}]
        split_key: {cookie: session}
      - match: {path_regex: "/a.*", body: {regex: "x+"}}
        pools: [{pool: web, weight: 0}, {pool: next, weight: 1}]
        split_key: {header: x-user}
      - match: {body: {form_field: tenant, present: true}}
        rate_limit: {requests: 9, key: path}
        pool: web
      - match: {path_prefix: /old}
        redirect: {scheme: https, host: www.example.com, port: 8443, path_prefix: /new, status: 308, strip_query: true}
      - match: {path: /moved}
        redirect: {path: /there, query: {set: {d: e}, remove: [f]}}
      - match: {path: /robots.txt}
        respond: {status: 203, body: "User-agent: *\n", headers: {x-a: [a, b], content-type: text/x}}
      - redirect: {scheme: https}
      - pool: next
  discovered: {address: "0.0.0.0:8080"}
  quic:
    address: 0.0.0.0:8444
    http3: true
    tls: {auto: [www.example.com, "*.shop.example"], strict_sni: true}
  content:
    address: 0.0.0.0:8081
    request_id: true
    traces: {share: 5%, parent: follow, header: x-debug}
    client_limit: &by_header {connections: 50, key: {header: x-api-key}, except: [10.0.0.0/8]}
    ban:
      - &ban_by_header {counts: [429], count: 20, within: 2m, for: 5m, max: 2h, key: {header: x-api-key}}
      - &ban_by_cookie {counts: [refusals], count: 5, key: {cookie: id}}
      - &trap {paths: [/.env], except: [10.0.0.0/8]}
      - lists: [{url: "https://lists.example/drop.txt", interval: 10m, headers: {x-tenant: blue}}]
    compression: &compression {encodings: gzip, level: 6, min_size: 2KiB, types: [text/csv]}
    cors: &cors
      origins: ["https://*.example.com"]
      methods: [PUT]
      headers: [x-one]
      expose_headers: [x-two]
      credentials: true
      max_age: 1h
    error_pages: {5xx: /etc/apus/5xx.html}
    intercept_errors: [502]
    response_rules: &response_rules
      - match: {status: [404], headers: {x-a: {exact: a}, x-b: {prefix: b}, x-c: {regex: "c+"}, x-d: {present: true}}}
        headers: {set: {x-e: e}, add: {x-f: f}, remove: [x-g]}
        replace: {location: {regex: "/old(.*)", with: "/new${1}"}}
        expires: 1h
        status: 410
    rewrite_back: &rewrite_back
      locations: {"http://old.example/two/": /old/}
      cookie_paths: {/two: /old}
      cookie_domains: {old.example: www.example.com}
    routes:
      - match:
          client: {not: 10.0.0.0/8}
          maps: {moved: {present: true}, site: {prefix: w}, country: {regex: "d."}, plan: {exact: "1"}}
        request_id: false
        traces: off
        cors: *cors
        client_limit: *by_header
        ban: [*ban_by_header, *ban_by_cookie, *trap]
        compression: *compression
        error_pages: {404: /etc/apus/404.html}
        intercept_errors: [404]
        response_rules: *response_rules
        rewrite_back: *rewrite_back
        pool: listed
      - client_limit: &by_cookie {connections: 2, key: {cookie: id}}
        files:
          directory: /srv/www
          index: start.html
          try: ["${path}", /start.html]
          hidden: true
          precompressed: true
          types: {log: text/plain}
  passwords:
    address: 0.0.0.0:8082
    client_limit: *by_cookie
    basic_auth: &users_file {users_file: /etc/apus/users, realm: Staff, user_header: Remote-User}
    pool: next
  inline_passwords:
    address: 0.0.0.0:8083
    basic_auth: &users
      users: {ann: "$6$recorded$1fr/y3/aPP0BwfT9lY52ZHwhLNaRoABYZ.zMSjweavhZQIvxLmE9.8eKF1n5BpSFu0fF6qk8TzNQtyv/lvlhU0"}
    pool: next
  forwarded:
    address: 0.0.0.0:8084
    forward_auth: &forward_auth
      pool: listed
      host: login.example.com
      path: /auth
      send_headers: [Cookie]
      copy_headers: [Remote-Groups]
      login_url: /login
      login_for: all
      return_to: url
    pool: next
  tokens:
    address: 0.0.0.0:8085
    jwt: &jwks_url
      jwks_url: https://login.example.com/jwks.json
      issuer: https://login.example.com
      audience: api
      claim_headers: {x-subject: sub}
      cookie: token
      query: access_token
      leeway: 10s
    pool: next
  oidc:
    address: 0.0.0.0:8086
    tls: {certificates: [/etc/apus/both.pem]}
    jwt: &jwks_file {jwks_file: /etc/apus/jwks.json, issuer: "https://login.example.com", audience: api}
    openid: &openid
      issuer: https://login.example.com
      ca: /etc/apus/login.pem
      client_id: apus
      client_secret: example
      path: /login
      scopes: [email]
      session: 2h
      post_logout_url: https://www.example.com/bye
      groups_claim: roles
      claim_headers: {x-email: email}
      allow: {groups: [ops], domains: [example.com], emails: [ann@example.com], claims: {plan: gold}}
    pool: next
  per_route:
    address: 0.0.0.0:8087
    tls: {certificates: [/etc/apus/both.pem]}
    routes:
      - {match: {path: /a}, basic_auth: *users_file, pool: next}
      - {match: {path: /b}, basic_auth: *users, pool: next}
      - {match: {path: /c}, forward_auth: *forward_auth, pool: next}
      - {match: {path: /d}, jwt: *jwks_url, pool: next}
      - {jwt: *jwks_file, openid: *openid, pool: next}
  plain:
    address: "unix:/run/apus/plain.sock"
    rate_limit: {requests: 100, key: {cookie: id}}
    pool: next

pools:
  web:
    algorithm: consistent_hash
    hash_key: {header: X-User}
    backends:
      - {address: "10.0.1.10:8000", name: one, weight: 2, max_connections: 100, zone: east}
      - "[2001:db8::1]:8000"
      - app.example:8000
      - {address: "10.0.1.11:8000", weight: 0}
    health_check:
      type: http
      path: /health?deep=1
      host: app.example
      expected_statuses: [204, "300-399"]
      port: 8001
      interval: 10s
      timeout: 500ms
      healthy_threshold: 2
      unhealthy_threshold: 4
    passive_health: {consecutive_failures: 3, base_ejection: 1s, max_ejection: 1m, max_ejected_percent: 100}
    keepalive: 7
    timeouts: {connect: 1s, response: 1h, idle: 24h, tunnel: 2h}
    max_connections: 500
    queue: {limit: 200, timeout: 2s}
    send_proxy: v2
    sticky:
      cookie: {name: id, ttl: 1h, secure: true, same_site: none, path: /shop, domain: example.com}
      key_file: /etc/apus/sticky.key
      drain_deadline: 1m
    panic_threshold: 50
    tls:
      ca: /etc/apus/backends.pem
      server_name: app.internal
      certificate: /etc/apus/node.pem
      key: /etc/apus/node.key
      minimum_version: 1.3
    retries:
      on: [connect_failure, 502]
      attempts: 3
      wait: 20ms
      per_try_timeout: 2s
      hedge: true
      non_idempotent: true
      budget: 30%
      limit: 10
    critical: true
  next:
    algorithm: least_connections
    protocol: h2
    concurrent_streams: 50
    health_check: {type: grpc, service: orders}
    slow_start: {window: 1m}
    sticky: {app_cookie: {name: SESSIONID}}
    retries: off
    passive_health: off
    tls: {verify: false}
    backends: ["10.0.1.20:50051", "unix:/run/app.sock"]
  listed:
    abort_on_close: true
    request_buffering: true
    timeouts: {keepalive: 30s}
    health_check: {method: GET, headers: {x-probe: "1"}, expect: {regex: "ok.*"}}
    passive_health: {statuses: [503], window: 20s}
    tls: {ca: /etc/apus/backends.pem, server_name: app.internal, ciphers: [ECDHE-RSA-AES128-GCM-SHA256], verify_depth: 3}
    backends:
      - {address: "spare.example:8000", addresses: one, backup: true}
      - {srv: _http._tcp.app.example}
      - {file: /etc/apus/backends.yaml}
      - url: https://registry.example/web
        headers: {x-tenant: blue}
        interval: 30s
        timeout: 4s
        max_size: 2MiB
        tls:
          ca: /etc/apus/registry.pem
          certificate: /etc/apus/node.pem
          key: /etc/apus/node.key
          ciphers: [ECDHE-RSA-AES128-GCM-SHA256]
          minimum_version: 1.2
          server_name: registry.internal
          verify: true
          verify_depth: 1
