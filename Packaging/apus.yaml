# The configuration of all Apus instances on this host. apus.yaml(5) describes every key.
#
#   apus check                                   validates this file
#   systemctl enable --now apus@1 apus@2         starts two instances, which share the listening sockets
#   apus reload                                  applies changes to all instances without dropping connections

# The instances of this host form a cluster, in which they share request counts, health checks and limits. Instance 1 uses
# port 7946, instance 2 uses 7947, and so on. To add other hosts, see /usr/share/doc/apus/docs/several-hosts.md.
cluster:
  address: 127.0.0.1:7946
  join: ["127.0.0.1:7946", "127.0.0.1:7947", "127.0.0.1:7948", "127.0.0.1:7949"]
  # The package generated this key during installation.
  key_file: /etc/apus/cluster.key

listeners:
  web:
    # Under systemd, the listener uses apus-http.socket on port 80. To change the port, run `systemctl edit apus-http.socket`.
    socket: http
    # This address is used only without systemd. In that case, give `health` an address too.
    address: "[::]:8080"
    pool: web

pools:
  web:
    algorithm: least_connections
    # List your backends here. Clients get 503 while no backend is healthy.
    backends:
      - 127.0.0.1:8000
    health_check:
      path: /

# The access log has one JSON line per request, and logrotate keeps it for two weeks. For the log format of Apache and nginx,
# set `format: combined`.
log:
  access:
    to: /var/log/apus/access.log
    format: json

# A layer 4 load balancer can check this host with GET /readyz on port 9902, which is apus-health.socket.
health:
  socket: health

# The admin API, which the apus command uses. Instance 1 listens on this socket, instance 2 on admin-2.sock, and so on. Only
# root and the user apus can connect. Avoid TCP port 9901 here: instance 2 would then need 9902, which is the health port.
admin:
  address: unix:/run/apus/admin.sock
