cluster: {insecure: true}
admin: off

# Alternatives to keys in web.yaml.
certificates: {dns: {server: 10.0.0.53, key_name: apus, key_file: /etc/apus/dns.key}}
docker: {url: "http://10.0.0.2:2375", listener: discovered}
kubernetes: {server: "https://10.0.0.1:6443", listener: discovered, publish_address: 192.0.2.1}

listeners:
  discovered: {address: "0.0.0.0:8080"}
  terminated:
    address: 0.0.0.0:6380
    protocol: tcp
    tls: {auto: [db.example.com], alpn: [redis]}
    rate_limit: {connections: 10, per: 1s}
    pool: db
  secure:
    address: 0.0.0.0:443
    protocol: tcp
    timeouts: {head: 2s, idle: 1h}
    routes:
      - {match: {sni: ["*.example.com", db.example], alpn: [h2, http/1.1]}, pool: db}
      - {match: {sni: mq.example}, pool: cache}
      - {pool: db}
  dns:
    address: 0.0.0.0:5353
    protocol: udp
    sessions: {limit: 1000, responses: 1}
    timeouts: {idle: 5s}
    pool: dns

pools:
  db:
    algorithm: maglev
    hash_key: {cookie: none}
    health_check: {type: tcp, send: "PING\r\n", expect: {hex: "2b50"}}
    on_down: close
    drain_deadline: 5m
    backends: ["10.0.2.1:6379"]
  cache:
    algorithm: ip_hash
    health_check: {type: tcp}
    backends: ["10.0.2.2:6379"]
  dns:
    algorithm: random
    health_check: {type: udp, send: {hex: "6170 0100"}, expect: "ap"}
    backends: ["10.0.2.3:53"]
