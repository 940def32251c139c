# A single node for the admin routes and access log fields that cluster.yaml does not produce.
node: {name: solo, host: host-1, zone: east, threads: 1, state_directory: "$folder/features"}
admin: {address: "unix:$folder/features.sock"}
drain: {notice: 0s, deadline: 2s}
log: {access: "$folder/access-features.log", max_message_size: 2KiB}
rollout: true
traces: {to: "http://$one", sample: 100%}
listeners:
  users:
    address: "127.0.0.1:0"
    tls: {certificates: ["$folder/tls.pem"]}
    request_id: true
    # The password is "secret".
    basic_auth: {users: {ann: "$$apr1$$recorded$$k0l5XSVrgJBIP4oC4lKsZ1"}}
    ban: {lists: ["$folder/banned.txt"]}
    rate_limit: {requests: 10000}
    routes: [{rate_limit: {requests: 10000}, pool: web}]
pools:
  web: {backends: [{name: one, address: "$one", zone: east}], passive_health: off}
