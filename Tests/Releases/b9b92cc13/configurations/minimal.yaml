listeners:
  web: {address: "0.0.0.0:8080", pool: web}
pools:
  web: {backends: ["10.0.0.1:8000"]}
