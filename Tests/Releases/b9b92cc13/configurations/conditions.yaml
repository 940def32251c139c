# The keys that 7f74093d added.
listeners:
  web:
    address: ":8080"
    client_ip_header: {name: cf-connecting-ip, from: [198.51.100.0/24]}
    purge_from: [10.0.0.0/8]
    cache: true
    error_pages: {503: {body: "Back soon", type: text/plain}}
    rate_limit:
      - {name: site, requests: 100, per: 1s, burst: 200, max_delay: 2s}
      - {requests: 1000, per: 1m}
    routes:
      - {match: {file_exists: /run/maintenance}, respond: {status: 503}}
      - {match: {pools_down: [web]}, pool: tools}
      - match: {path_starts_with: /api}
        error_pages: {5xx: {body: "{}", type: application/json}}
        rate_limit: {name: api, requests: 10, per: 1s, burst: 20, max_delay: 500ms}
        pool: tools
      - pool: web
pools:
  web:
    health_check: {path: /health}
    backends: ["10.0.0.1:80"]
  tools:
    sticky: {app_header: {name: mcp-session-id}}
    backends: ["10.0.1.1:80"]
