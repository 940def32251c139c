extension Configuration {
    /// The `cluster` section: member discovery and gossip settings; absent for a single node.
    package struct Cluster: Sendable, Equatable {
        /// The cluster name, an input to packet sealing, so that two clusters with the same key stay separate.
        ///
        /// Default `apus`: most networks have one cluster.
        package var name: String
        /// The `.ip` address for gossip (UDP) and state transfer (TCP); port 0 picks an ephemeral port.
        ///
        /// Default `0.0.0.0:7946`: other hosts must reach it, and memberlist and Serf use the same port.
        package var address: Endpoint
        /// The `.ip` address advertised to members if it differs from the one they see, as behind NAT; never a
        /// wildcard.
        package var advertise: Endpoint?
        /// Seed members (`.ip` or `.host`); one live seed is enough, and the list may include this node.
        ///
        /// Default none: the others join this node.
        package var join: [Endpoint]
        /// How gossip is protected from hosts that are not members.
        package var security: Security
        /// How often in-flight counts are sent to the other members, 20 ms to 1 s.
        ///
        /// Default 100 ms: for 50 nodes it costs each 0.6 MB/s, and balancing gains little from less.
        package var gossipInterval: Duration
        /// How long a starting node waits to receive the cluster's overrides, up to 10 minutes.
        ///
        /// Default 10 s: a slower transfer is stuck. The node does not wait if no member responds.
        package var joinTimeout: Duration

        /// How gossip is protected from hosts that are not members.
        package enum Security: Sendable, Equatable {
            /// Packets are sealed with the first key of this file and opened with any of them.
            case keyFile(String)
            /// No protection; requires an explicit `insecure: true`.
            case insecure
        }

        /// Returns the settings for instance N on a host, with the `address` and `advertise` ports increased by N - 1.
        ///
        /// `instance` ranges from 1 to ``maxInstance``, or is nil for an unnumbered node.
        package func forInstance(_ instance: Int?) -> Cluster {
            let offset = max(0, (instance ?? 1) - 1)
            var cluster = self
            cluster.address = Self.offsettingPort(address, by: offset)
            cluster.advertise = advertise.map { Self.offsettingPort($0, by: offset) }
            return cluster
        }

        /// The highest instance whose ports are valid.
        package var maxInstance: Int {
            let ports = [address, advertise].compactMap { endpoint -> Int? in
                guard case .ip(_, let port)? = endpoint, port > 0 else { return nil }
                return port
            }
            return ports.max().map { 65_535 - $0 + 1 } ?? .max
        }

        private static func offsettingPort(_ endpoint: Endpoint, by offset: Int) -> Endpoint {
            guard case .ip(let host, let port) = endpoint, port > 0 else { return endpoint }
            return .ip(host, port: min(65_535, port + offset))
        }
    }
}
