package import Base

extension Configuration {
    /// The `cluster` section: member discovery and gossip settings; absent for a single node.
    package struct Cluster: Sendable, Equatable {
        /// The cluster name, an input to gossip encryption, so that two clusters with the same key stay separate.
        ///
        /// Default `apus`: most networks have one cluster.
        package var name: String
        /// The `.ip` address for gossip (UDP) and state transfer (TCP); port 0 picks an ephemeral port.
        ///
        /// Default `0.0.0.0:7946`: other hosts must reach it, and memberlist and Serf use the same port.
        package var address: Endpoint
        /// The interface whose address replaces the wildcard in ``address``.
        package var interface: String?
        /// The network in which this host has the address that replaces the wildcard in ``address``; never `.unix`.
        package var network: AddressRange?
        /// The IP address and port at which other members should contact this node, such as its NAT address; never a wildcard.
        package var advertisedAddress: Endpoint?
        /// Seed members (`.ip` or `.host`); one live seed is enough, and the list may include this node.
        ///
        /// Default none: the others join this node.
        package var seedAddresses: [Endpoint]
        /// The encryption mode of gossip traffic.
        package var security: Security
        /// How often in-flight request counts are sent to the other members, 20 ms to 1 s.
        ///
        /// Default 100 ms: with 50 nodes, each sends 0.6 MB/s, and a shorter interval barely improves balancing.
        package var gossipInterval: Duration
        /// How long a starting node waits to receive the cluster's backend overrides, such as drains; up to 10 minutes.
        ///
        /// Default 10 s, since a transfer that takes longer has probably stalled. The node does not wait if no member
        /// responds.
        package var joinTimeout: Duration

        /// Whether gossip traffic is encrypted with a shared key or sent in plaintext.
        package enum Security: Sendable, Equatable {
            /// Gossip is encrypted with the first key in this file; any of its keys can decrypt.
            case keyFile(String)
            /// Gossip is neither encrypted nor authenticated; requires an explicit `insecure: true`.
            case insecure
        }

        /// Returns the settings for instance N on a host, with the `address` and `advertise` ports increased by N - 1.
        ///
        /// `instance` ranges from 1 to ``maxInstanceNumber``, or is nil for an unnumbered node.
        package func forInstance(_ instance: Int?) -> Cluster {
            let offset = max(0, (instance ?? 1) - 1)
            var cluster = self
            cluster.address = Self.offsettingPort(address, by: offset)
            cluster.advertisedAddress = advertisedAddress.map { Self.offsettingPort($0, by: offset) }
            return cluster
        }

        /// The highest instance number whose gossip ports, which increase by one per instance, are still valid port
        /// numbers.
        package var maxInstanceNumber: Int {
            let ports = [address, advertisedAddress].compactMap { endpoint -> Int? in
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
