# The first segment of a path selects the route. All ports are free in the private network namespace.
node: {name: growth, threads: 1, max_memory: 1GiB, state_directory: /work-directory}
admin: off
log: {access: /dev/null}
listeners:
  plain:
    address: 127.0.0.1:80
    timeouts: &timeouts {head: 10m, body: 10m}
    limits: &limits {header_count: 1000}
    routes: &routes
      - {match: {path_prefix: /h2}, pool: h2}
      - {match: {path_prefix: /raw}, pool: raw}
      - {match: {path_prefix: /buffered}, pool: buffered}
      - {match: {path_prefix: /fastcgi}, pool: fastcgi, limits: {body_size: 1GiB}}
      - {match: {path_prefix: /routed, body: {regex: "!", limit: 1MiB}}, pool: down}
      - {match: {path_prefix: /scanned, body: {regex: "![0-9]"}}, pool: down}
      - {match: {path_prefix: /limited}, pool: h1, limits: {body_size: 1KiB}}
      - {match: {path_prefix: /private}, pool: h1, basic_auth: {users: {ann: "{PLAIN}secret"}}}
      - {match: {path_prefix: /authorized}, pool: h1, forward_auth: {pool: h1, path: /auth/deny}}
      - {match: {path_prefix: /moved}, redirect: {host: other.example}}
      - {match: {path_prefix: /down}, pool: down}
      - {match: {path_prefix: /mirrored}, pool: h1, mirror: {pool: mirror, body_size: 1MiB}}
      - {match: {path_prefix: /retried}, pool: retried}
      - {match: {path_prefix: /compressed}, pool: h1, compression: {min_size: 1B}}
      - {match: {path_prefix: /cached}, pool: h1, cache: {ttl: 1h}}
      - {match: {path_prefix: /intercepted}, pool: h1, intercept_errors: [503], error_pages: {503: {body: later}}}
      - {pool: h1, request_headers: {remove_cookies: [tracker]}}
  secure:
    address: 127.0.0.1:443
    tls: {certificates: [/work-directory/site.pem]}
    http3: true
    timeouts: *timeouts
    limits: *limits
    routes: *routes
  tcp: {address: "127.0.0.1:90", protocol: tcp, pool: echo}
pools:
  h1: {backends: ["127.0.0.1:81"], passive_health: off, retries: off, timeouts: &patient {connect: 10m, response: 10m}}
  h2: {backends: ["127.0.0.1:82"], passive_health: off, timeouts: *patient, protocol: h2}
  buffered: {backends: ["127.0.0.1:81"], passive_health: off, timeouts: *patient, request_buffering: true, response_buffering: true}
  retried: {backends: ["127.0.0.1:81", "127.0.0.1:83"], passive_health: off, timeouts: *patient, retries: {on: [503]}}
  mirror: {backends: ["127.0.0.1:84"], passive_health: off, timeouts: *patient}
  fastcgi: {backends: ["127.0.0.1:85"], passive_health: off, timeouts: *patient, fastcgi: {root: /srv}}
  raw: {backends: ["127.0.0.1:86"], passive_health: off, timeouts: *patient}
  echo: {backends: ["127.0.0.1:87"]}
  down: {backends: ["127.0.0.1:1"], passive_health: off, retries: {wait: 0s}}
