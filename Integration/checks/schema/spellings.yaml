# A valid configuration in unusual spellings: anchors, shorthands, variables, capitals and quoted numbers.
x-pool: &pool
  backends: 127.0.0.1:8000
  algorithm: Round_Robin
node: {name: 1, zone: NULL, threads: AUTO, max_connections: auto, max_memory: 64 mi}
admin: No
metrics: false
log: {access: off, level: "${env:APUS_UNSET|info}"}
resolver: {hold: 0, interval: {min: 1m30s}}
listeners:
  web:
    address: 127.0.0.1:8080
    http2: "yes"
    limits: {header_count: "50", body_size: Unlimited}
    compression: on
    ban: {counts: [failed_logins, 404, 5xx]}
    response_rules: [{expires: -1}, {expires: Epoch}, {expires: max}]
    routes:
      - match: {body: {json_pointer: /plan, equals: null}, client: {not: 10.0.0.0/8}}
        files: {directory: /usr/share/base-files}
      - pools: {pool: web}
        mirror: {pool: web, percent: 0.5}
        request_headers: {set: {X-Values: [1, true]}}
  stream:
    protocol: TCP
    address: 127.0.0.1:8081
    rate_limit: {connections: 5}
    routes: {match: {sni: example.com}, pool: web}
  datagrams:
    protocol: udp
    address: 127.0.0.1:8082
    client_limit: {sessions: 5}
    pool: web
pools:
  web:
    <<: *pool
    keepalive: ${env:APUS_UNSET|8}
    passive_health: ${env:APUS_UNSET|off}
    retries: {on: [reset, 503], budget: off}
  secure:
    <<: [*pool]
    tls: {minimum_version: 1.3}
    health_check: {type: udp, send: {hex: 1234}}
    timeouts: {connect: 2 sec}
    passive_health: {statuses: [500, 502-504], window: 0}
