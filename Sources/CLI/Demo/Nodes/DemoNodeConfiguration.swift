struct DemoNodeConfiguration {
    struct ClusterSection {
        var keyFile: String
        /// The gossip addresses of live members.
        var seeds: [String]
    }

    static let poolName = "web"

    var nodeName: String
    var backends: [(kind: DemoBackendKind, port: Int)]
    var adminSocket: String
    var stateDirectory: String
    /// The `cluster` section of the configuration, or nil for a standalone node.
    var cluster: ClusterSection?
    var backendMode = DemoBackendMode.normal

    var yaml: String {
        var text = """
            node: {name: \(nodeName), threads: 1, state_directory: "\(stateDirectory)"}
            listeners:
              web: {address: "127.0.0.1:0", pool: \(Self.poolName)}
            pools:
              \(Self.poolName):
                algorithm: least_connections
                backends:

            """
        for backend in backends {
            let (weight, limit) =
                backendMode == .limited
                ? (1, DemoBackendMode.connectionLimit) : (backend.kind.weight, backend.kind.maxConnections)
            let max = limit.map { ", max_connections: \($0)" } ?? ""
            text += "      - {name: \(backend.kind.rawValue), address: \"127.0.0.1:\(backend.port)\", "
            text += "weight: \(weight)\(max)}\n"
        }
        text += """
                queue: {timeout: 10s}
                retries: {on: [connect_failure, reset, 503]}
                health_check:
                  path: /health
                  interval: 200ms
                  # The flaky backend fails with status 503. A late response only means that the machine is busy.
                  timeout: 10s
                  healthy_threshold: 2
                  unhealthy_threshold: 2
                # All load comes from one address, so each failure has to count.
                passive_health: {consecutive_failures: 3, window: 0s, base_ejection: 500ms, max_ejection: 1s}
            admin: {address: ["127.0.0.1:0", "unix:\(adminSocket)"], commands: all}
            drain: {notice: 0s, deadline: 5s}
            log: {level: warning}

            """
        if let cluster {
            text += """
                cluster:
                  address: "127.0.0.1:0"
                  key_file: "\(cluster.keyFile)"

                """
            // The node that starts first has no seeds, and the others join it.
            let seeds = cluster.seeds.map { "\"\($0)\"" }.joined(separator: ", ")
            if !cluster.seeds.isEmpty { text += "  join: [\(seeds)]\n" }
        }
        return text
    }
}
