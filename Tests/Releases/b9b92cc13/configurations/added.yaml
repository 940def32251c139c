# The keys that ca20b52c added.
listeners:
  web:
    address: "0.0.0.0:443"
    tls: {certificates: [/etc/apus/site.pem]}
    rebalance: true
    limits: {connection_age: 1h, requests_per_connection: 1000}
    openid: &openid
      issuer: https://login.example.com
      client_id: apus
      assume_email_verified: true
      login_parameters: {prompt: consent}
    routes:
      - openid: *openid
        request_headers: {remove: [x-user], remove_variants: all}
        timeouts: {request: 1m, attempt: 20s}
        pool: models
pools:
  models:
    algorithm: maglev
    hash_balance_factor: 150
    hash_key: {json_pointer: /messages, where: {role: user}, limit: 1KiB}
    backends: ["10.0.0.1:8000"]
