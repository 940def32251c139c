# The keys that ace5b3de added.
listeners:
  redis: {address: "0.0.0.0:6379", protocol: tcp, pool: redis}
  replicas: {address: "0.0.0.0:5432", protocol: tcp, pool: replicas}
  api: {address: "0.0.0.0:80", pool: api}
pools:
  redis:
    single_active: {failback: true}
    source_addresses: [10.0.0.5, 10.0.0.6]
    health_check:
      type: tcp
      steps:
        - send: "PING\r\n"
        - expect: {hex: 2b504f4e47}
        - send: {hex: 524f4c450d0a}
        - expect: {regex: "master|primary"}
      tls:
        verify: true
        ca: /etc/apus/ca.pem
        verify_depth: 2
        server_name: redis.example
        certificate: /etc/apus/check.pem
        key: /etc/apus/check.key
        minimum_version: "1.2"
        ciphers: [ECDHE-RSA-AES128-GCM-SHA256]
    backends:
      - {address: "10.0.0.1:6379", check_port: 6380}
      - {address: "10.0.0.2:6379", check_address: "10.0.9.2:6380"}
  replicas:
    strict_health: true
    health_check: {type: postgresql, user: apus}
    backends: ["10.0.1.1:5432"]
  api:
    algorithm: least_time
    zone_routing: local
    queue: {order: adaptive}
    backends: [{address: "10.0.2.1:80", max_connections: 10}]
