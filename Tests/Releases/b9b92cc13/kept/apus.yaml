# A single node with the most unusual names that are allowed, for the files that it writes and the cookies of its clients.
node: {name: Lone_node.1, threads: 1, state_directory: "$folder"}
admin: {address: "unix:$folder/kept.sock"}
drain: {notice: 0s, deadline: 2s}
listeners:
  web:
    address: "127.0.0.1:0"
    routes:
      - {match: {path: /shop}, pool: shop}
      - {match: {path: /cart}, pool: cart}
      - {match: {path: /app}, pool: app}
      - {match: {path: /keyed}, pool: keyed}
      - {pool: Odd_pool.2-x}
pools:
  shop: {sticky: {cookie: {}}, backends: $backends}
  cart: {sticky: {cookie: {name: id, ttl: 8760h}}, backends: $backends}
  app: {sticky: {app_cookie: {name: SESSIONID}}, backends: $backends}
  keyed: {sticky: {cookie: {name: __Host-k}, key_file: "$folder/cluster.key"}, backends: $backends}
  Odd_pool.2-x:
    backends:
      - {name: "a/b%20c[1]:x", address: "unix:$folder/2.sock"}
      - {name: "unix:/run/app.sock", address: "unix:$folder/3.sock"}
      - {name: "$long", address: "unix:$folder/4.sock"}
