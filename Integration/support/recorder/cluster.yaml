# Two instances of one host, whose configuration makes all keys of answers and all metrics appear.
node: {name: lb, host: host-1, zone: east, threads: 1, state_directory: "$folder"}
cluster: {name: blue, address: "127.0.0.1:0", ${join}key_file: "$folder/cluster.key"}
health: {socket: health}
admin: {address: "unix:$folder/admin.sock"}
drain: {notice: 0s, deadline: 2s}
log: {access: "$folder/access-$instance.log"}
certificates: {acme_server: {url: "https://$nobody/directory"}}
listeners:
  web:
    address: "127.0.0.1:0"
    routes:
      - {match: {path: /broken}, pool: broken}
      - {match: {path: /old}, redirect: {path: /new}}
      - {match: {path: /fixed}, respond: {body: "ok"}}
      - {match: {path: /copied}, mirror: {pool: web}, pool: web}
      - {match: {path: /shop}, pool: shop}
      - {match: {path_prefix: /web}, pool: web}
  secure:
    address: "127.0.0.1:0"
    protocol: tcp
    tls:
      certificates: ["$folder/tls.pem"]
      auto: [ordered.example]
      client_certificates: {ca: "$folder/tls.pem", crl: "$folder/revoked.pem", mode: optional}
    pool: db
  quic: {address: "127.0.0.1:0", tls: {certificates: ["$folder/tls.pem"]}, http3: true, pool: web}
  db: {address: "127.0.0.1:0", protocol: tcp, routes: [{match: {sni: check.example}, pool: db}, {pool: db}]}
  dns: {address: "127.0.0.1:0", protocol: udp, sessions: {responses: 1}, pool: dns}
  lost: {address: "127.0.0.1:0", protocol: udp, pool: away}
pools:
  web:
    algorithm: least_connections
    health_check: {interval: 200ms}
    backends: [{name: one, address: "$one", zone: east}, {name: two, address: "$two"}]
  broken: {backends: ["$one"], passive_health: off}
  shop: {backends: [{name: one, address: "$one"}, "$two"], sticky: {cookie: {}}}
  away: {backends: ["$nobody"], health_check: {type: tcp, interval: 200ms}}
  safe: {backends: ["$one"], tls: {ca: "$folder/tls.pem"}}
  named: {backends: ["localhost:1"], algorithm: maglev, hash_balance_factor: 150, max_connections: 100}
  blind: {backends: ["$one"], tls: {verify: false, certificate: "$folder/tls.pem", key: "$folder/tls.pem"}}
  db: {backends: ["$db"]}
  dns: {backends: ["$dns"]}
