extension ErrorMessageTests {
    static let structure: [ErrorCase] = [
        ErrorCase(
            Sample.pools,
            "1:1",
            "listeners: required key is missing; name at least one listener and its address"
        ),
        ErrorCase(
            "listeners:\n  web:\n    address: 0.0.0.0:80\n    pool: api\n",
            "1:1",
            "pools: required key is missing; name at least one pool and its backends"
        ),
        ErrorCase(Sample.root("pols: 1"), "8:1", #"pols: unknown key; did you mean "pools"?"#),
        ErrorCase(
            Sample.root("whatever: 1"),
            "8:1",
            """
            whatever: unknown key; known keys are node, cluster, listeners, pools, health, admin, metrics, drain, log, \
            resolver, certificates, traces, maps, docker, kubernetes, rollout, include
            """
        ),
        ErrorCase(
            Sample.root("node:"),
            "8:6",
            """
            node: must be a mapping with the keys name, host, zone, threads, state_directory, max_connections, \
            max_requests, max_memory, cache_memory, got nothing; indent its contents, or remove the key
            """
        ),
        ErrorCase(
            Sample.root("node: [1]"),
            "8:7",
            """
            node: must be a mapping with the keys name, host, zone, threads, state_directory, max_connections, \
            max_requests, max_memory, cache_memory, got a list
            """
        ),
        ErrorCase(Sample.root("drain: 5s"), "8:8", "drain: must be a mapping with the keys notice, deadline, got 5s"),
    ]

    static let root: [ErrorCase] = [
        ErrorCase(
            Sample.root("node: {name: a b}"),
            "8:14",
            """
            node.name: must be 1 to 64 letters, digits, ".", "_" and "-", beginning with a letter or digit, got \
            "a b"
            """
        ),
        ErrorCase(
            Sample.root("node: {zone: eu/1}"),
            "8:14",
            """
            node.zone: must be 1 to 64 letters, digits, ".", "_" and "-", beginning with a letter or digit, got \
            "eu/1"
            """
        ),
        ErrorCase(Sample.root("node: {host: a_b.-c}"), "8:14", "node.host: must be a host name, got a_b.-c"),
        ErrorCase(
            Sample.root("node: {state_directory: state}"),
            "8:25",
            "node.state_directory: must be the absolute path of a directory, got state"
        ),
        ErrorCase(
            Sample.root("node: {state_directory: /}"),
            "8:25",
            #"node.state_directory: must be the absolute path of a directory other than /, got "/""#
        ),
        ErrorCase(Sample.root("node: {threads: 0}"), "8:17", "node.threads: must be 1 to 256, got 0"),
        ErrorCase(Sample.root("node: {threads: many}"), "8:17", "node.threads: must be auto or 1 to 256, got many"),
        ErrorCase(Sample.root("node: {threads: 257}"), "8:17", "node.threads: must be 1 to 256, got 257"),
        ErrorCase(
            Sample.root("health: {socket: [], address: 0.0.0.0:1}"),
            "8:18",
            "health.socket: must be the FileDescriptorName= of a socket unit, such as http, got an empty list"
        ),
        ErrorCase(
            Sample.root("health: {}"),
            "8:9",
            "health.address: required key is missing; where the layer 4 load balancer probes this "
                + "node, such as 0.0.0.0:9902"
        ),
        ErrorCase(
            Sample.root("health: off"),
            "8:9",
            "health: must be a mapping with the keys socket, address, got off"
        ),
        ErrorCase(Sample.root("admin: on"), "8:8", "admin: must be off or a mapping with the key address, got on"),
        ErrorCase(
            Sample.root("admin: {address: localhost:9901}"),
            "8:18",
            """
            admin.address: must be an IP address with a port, or unix:PATH, got "localhost:9901"; host names \
            are not resolved here; write an IP address
            """
        ),
        ErrorCase(
            Sample.root("admin: {}"),
            "8:8",
            "admin.address: required key is missing; where the admin API listens, such as 127.0.0.1:9901"
        ),
        ErrorCase(
            Sample.root("health: {address: 0.0.0.0:8080}"),
            "8:19",
            #"health.address: "0.0.0.0:8080" is taken by listeners.web.address; choose another address or port"#
        ),
        ErrorCase(
            Sample.root("health: {address: 127.0.0.1:9901}"),
            "8:19",
            """
            health.address: "127.0.0.1:9901" is taken by the default of admin.address; choose another address or\
             port
            """
        ),
        ErrorCase(
            Sample.root("log: {level: warn}"),
            "8:14",
            """
            log.level: must be trace, debug, info, notice, warning, error or critical, got warn; did you mean \
            "warning"?
            """
        ),
        ErrorCase(
            Sample.root("log: {level: [info]}"),
            "8:14",
            "log.level: must be trace, debug, info, notice, warning, error or critical, got a list"
        ),
        ErrorCase(
            Sample.root("log: {access: access.log}"),
            "8:15",
            "log.access: must be off, stdout, syslog or the absolute path of a file, got access.log"
        ),
        ErrorCase(
            Sample.root("log: {access: }"),
            "8:15",
            "log.access: must be off, stdout, syslog or the absolute path of a file, got nothing"
        ),
    ]
}
