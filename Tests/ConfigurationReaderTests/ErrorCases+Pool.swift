extension ErrorMessageTests {
    static let pools: [ErrorCase] = [
        ErrorCase(
            Sample.pool("algoritm: random"),
            "8:5",
            #"pools.api.algoritm: unknown key; did you mean "algorithm"?"#
        ),
        ErrorCase(
            Sample.pool("algorithm: round-robin"),
            "8:16",
            """
            pools.api.algorithm: must be round_robin, least_connections, least_time, random, ip_hash, \
            consistent_hash or maglev, got round-robin; did you mean "round_robin"?
            """
        ),
        ErrorCase(
            Sample.pool("algorithm: p2c"),
            "8:16",
            """
            pools.api.algorithm: must be round_robin, least_connections, least_time, random, ip_hash, \
            consistent_hash or maglev, got p2c
            """
        ),
        ErrorCase(
            Sample.pool("hash_key: path"),
            "8:15",
            """
            pools.api.hash_key: hash_key applies only to consistent_hash and maglev, but the algorithm is round_robin; \
            remove it or change the algorithm
            """
        ),
        ErrorCase(
            Sample.pool("algorithm: maglev", "hash_key: host"),
            "9:15",
            "pools.api.hash_key: must be client_ip, path, {header: NAME}, {cookie: NAME}"
                + #" or a template such as "${client_ip} ${host}", got host; write "${host}""#
        ),
        ErrorCase(
            Sample.pool("algorithm: maglev", "hash_key: {header: a, cookie: b}"),
            "9:15",
            "pools.api.hash_key: must have exactly one of 'header', 'cookie' and 'json_pointer'"
        ),
        ErrorCase(
            Sample.pool("algorithm: maglev", "hash_key: [{header: a, limit: 9B}]"),
            "9:35",
            "pools.api.hash_key[0].limit: applies only to json_pointer; remove it"
        ),
        ErrorCase(
            Sample.pool("algorithm: maglev", "hash_balance_factor: 1.25"),
            "9:26",
            "pools.api.hash_balance_factor: must be a percentage of the mean backend load, not a ratio; write 125"
        ),
        ErrorCase(
            Sample.pool("hash_balance_factor: 125"),
            "8:26",
            "pools.api.hash_balance_factor: hash_balance_factor applies only to consistent_hash and maglev, but "
                + "the algorithm is round_robin; remove it or change the algorithm"
        ),
        ErrorCase(
            Sample.pool("algorithm: maglev", #"hash_key: {header: "a b"}"#),
            "9:24",
            #"pools.api.hash_key.header: must be a name of letters, digits and -, got "a b""#
        ),
        ErrorCase(
            Sample.pool("panic_threshold: 101"),
            "8:22",
            "pools.api.panic_threshold: must be off or a whole percentage from 0% to 100%, got 101"
        ),
        ErrorCase(
            Sample.pool("panic_threshold: half"),
            "8:22",
            "pools.api.panic_threshold: must be off or a whole percentage from 0% to 100%, got half"
        ),
        ErrorCase(
            Sample.pool("slow_start: 30s"),
            "8:17",
            "pools.api.slow_start: must be a mapping with the key window, got 30s"
        ),
        ErrorCase(
            Sample.pool("slow_start: {window: 2h}"),
            "8:26",
            "pools.api.slow_start.window: must be 1s to 1h, got 2h"
        ),
        ErrorCase(
            Sample.pool("slow_start: {aggression: 1.0}"),
            "8:18",
            "pools.api.slow_start.aggression: unknown key; known keys are window"
        ),
        ErrorCase(Sample.pool("keepalive: 10001"), "8:16", "pools.api.keepalive: must be 0 to 10000, got 10001"),
        ErrorCase(
            Sample.pool("queue: {limit: 1000001}"),
            "8:20",
            "pools.api.queue.limit: must be 0 to 1000000, got 1000001"
        ),
        ErrorCase(
            Sample.pool("queue: 5"),
            "8:12",
            "pools.api.queue: must be a mapping with the keys limit, timeout, order, got 5"
        ),
        ErrorCase(
            Sample.pool("timeouts: {read: 5s}"),
            "8:16",
            "pools.api.timeouts.read: unknown key; known keys are connect, response, idle, keepalive, tunnel"
        ),
        ErrorCase(
            Sample.minimal + "  a/b: {backends: [10.0.0.1:1]}\n",
            "8:3",
            """
            pools.a/b: a pool's name must be 1 to 64 letters, digits, ".", "_" and "-", beginning with a letter \
            or digit
            """
        ),
        ErrorCase(
            Sample.minimal + "  other:\n",
            "8:9",
            """
            pools.other: must be a mapping with the keys algorithm, hash_key, backends, health_check, \
            passive_health, keepalive, timeouts, queue, critical, slow_start, panic_threshold, sticky, send_proxy, tls, \
            protocol, concurrent_streams, retries, max_connections, on_down, drain_deadline, drain_tunnels, abort_on_close, \
            request_buffering, response_buffering, \
            hash_balance_factor, zone_routing, source_addresses, strict_health, single_active, fastcgi, \
            got nothing; indent its contents, or remove the key
            """
        ),
    ]

    static let backends: [ErrorCase] = [
        ErrorCase(
            Sample.backends("critical: true"),
            "7:5",
            "pools.api.backends: required key is missing; a pool needs at least one backend, such as 10.0.1.10:8000"
        ),
        ErrorCase(Sample.backends("backends:"), "7:14", "pools.api.backends: must be a list of backends, got nothing"),
        ErrorCase(
            Sample.backends("backends: 1:2;3:4"),
            "7:15",
            #"pools.api.backends: must be HOST:PORT or unix:PATH, got "1:2;3:4"; write a list: ["1:2", "3:4"]"#
        ),
        ErrorCase(
            Sample.backends("backends: [{weight: 1}]"),
            "7:16",
            "pools.api.backends[0].address: required key is missing; where the backend listens, such as 10.0.1.10:8000"
        ),
        ErrorCase(
            Sample.backends("backends: [{address: 10.0.0.1:80, weight: -1}]"),
            "7:47",
            "pools.api.backends[0].weight: must be 0 to 256, got -1"
        ),
        ErrorCase(
            Sample.backends("backends: [{address: 10.0.0.1:80, weight: 257}]"),
            "7:47",
            "pools.api.backends[0].weight: must be 0 to 256, got 257"
        ),
        ErrorCase(
            Sample.backends("backends: [{address: 10.0.0.1:80, max_connections: 0}]"),
            "7:56",
            "pools.api.backends[0].max_connections: must be 1 to 1000000, got 0"
        ),
        ErrorCase(
            Sample.backends("backends: [{address: 10.0.0.1:80, zone: [a]}]"),
            "7:45",
            "pools.api.backends[0].zone: must be a name, got a list"
        ),
        ErrorCase(
            Sample.backends(#"backends: [{address: 10.0.0.1:80, name: "a b"}]"#),
            "7:45",
            #"pools.api.backends[0].name: must be 1 to 128 letters, digits and any of . _ - : / % [ ], got "a b""#
        ),
        ErrorCase(
            Sample.backends("backends: [10.0.0.1:0]"),
            "7:16",
            #"pools.api.backends[0]: must be HOST:PORT or unix:PATH, got "10.0.0.1:0"; the port must be 1 to 65535"#
        ),
        ErrorCase(
            Sample.backends("backends: [10.0.0.1]"),
            "7:16",
            """
            pools.api.backends[0]: must be HOST:PORT or unix:PATH, got 10.0.0.1; a host and a port are needed, \
            such as 10.0.1.10:8000
            """
        ),
        ErrorCase(
            Sample.backends(#"backends: [":80"]"#),
            "7:16",
            #"pools.api.backends[0]: must be HOST:PORT or unix:PATH, got ":80"; the host is missing"#
        ),
        ErrorCase(
            Sample.backends(#"backends: ["[fe80::1%]:80"]"#),
            "7:16",
            """
            pools.api.backends[0]: must be HOST:PORT or unix:PATH, got "[fe80::1%]:80"; the text in brackets \
            is not an IPv6 address
            """
        ),
        ErrorCase(
            Sample.backends(#"backends: ["-a:80"]"#),
            "7:16",
            #"pools.api.backends[0]: must be HOST:PORT or unix:PATH, got "-a:80"; "-a" is not a valid host name"#
        ),
        ErrorCase(
            Sample.backends("backends: [10.0.0.1:80, 10.0.0.1:80]"),
            "7:29",
            "pools.api.backends[1]: pools.api.backends[0] has the same address; remove one, or sum their weights"
        ),
        ErrorCase(
            Sample.backends("backends: [{name: a, address: 10.0.0.1:80}, {name: a, address: 10.0.0.2:80}]"),
            "7:49",
            #"pools.api.backends[1]: pools.api.backends[0] has the same name "a"; give each a unique name"#
        ),
        ErrorCase(
            Sample.backends("backends: [{weight: 0, address: 10.0.0.1:80}]"),
            "7:15",
            "pools.api.backends: all weights are 0, so that no backend would serve; give one a weight of 1 to 256"
        ),
        ErrorCase(
            Sample.backends("backends: [[10.0.0.1:80]]"),
            "7:16",
            "pools.api.backends[0]: must be HOST:PORT or unix:PATH, got a list"
        ),
    ]
}
