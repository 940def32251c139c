# The keys that 186ca88e added.
cluster: {key_file: /etc/apus/cluster.key}
listeners:
  web:
    address: "0.0.0.0:80"
    routes:
      - {match: {path: /checkout}, queue_priority: high, pool: web}
      - {access_log: false, pool: web}
  db: {address: "0.0.0.0:5432", protocol: tcp, pool: db}
pools:
  web:
    response_buffering: true
    drain_deadline: 1m
    drain_tunnels: true
    backends: [{address: "10.0.0.1:80", max_connections: 10}]
  db:
    single_active: {quorum: 2}
    health_check: {type: tcp}
    backends: ["10.0.1.1:5432", "10.0.1.2:5432"]
