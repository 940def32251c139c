# A node that learns its routes and backends from the labels of containers, as docs/labels.md has it.
node: {threads: 1}
docker: {listener: web}
listeners:
  web: {address: "0.0.0.0:80"}

# Open to the control network, where only tests and operators are.
admin: {address: "0.0.0.0:9911"}
