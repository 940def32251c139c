# `challenge` excludes the `dns` section that web.yaml and layer4.yaml use.
certificates: {acme_server: letsencrypt-staging, challenge: tls-alpn-01}
listeners:
  web: {address: "0.0.0.0:443", tls: {auto: [[a.example.com, b.example.com]]}, pool: web}
pools:
  web: {backends: ["10.0.0.1:8000"]}
