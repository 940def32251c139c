package import Base
package import Gossip
package import NIOCore

/// A node's settings for its cluster; fixed for the life of a ``ClusterService``.
package struct ClusterSettings: Sendable {
    /// An address at which a member may be found.
    package struct Seed: Sendable, Hashable {
        /// An address or a host name; names are looked up repeatedly.
        package var host: String
        /// The port, 1 to 65535.
        package var port: Int

        package init(host: String, port: Int) {
            self.host = host
            self.port = port
        }
    }

    /// How gossip traffic is secured.
    package enum Security: Sendable, Equatable {
        /// The path of a key file, whose first key encrypts outgoing packets and any of whose keys can decrypt incoming
        /// ones.
        case keyFile(String)
        /// Packets are neither encrypted nor authenticated.
        case insecure
    }

    /// The node's name, unique in the cluster; 1 to 255 bytes.
    package var nodeName: String
    /// When the process began, in milliseconds since 1970.
    package var epoch: UInt64
    package var metadata: MemberMetadata
    /// The address for both UDP and TCP, where port 0 picks an ephemeral port.
    ///
    /// Nil for a standalone node, which only stores overrides.
    package var bindAddress: SocketAddress?
    /// The gossip address advertised to other members; port 0 means the bound port.
    ///
    /// Nil uses the bind address or, if that is a wildcard, the source address of the route to the first seed.
    package var advertiseAddress: SocketAddress?
    /// The addresses at which to look for members; this node may be among them.
    package var seeds: [Seed]
    package var security: Security
    /// The cluster's name; packets from members of another cluster are refused even if they have the same key.
    package var clusterName: String
    /// The time between two load reports.
    package var gossipInterval: Duration
    /// The directory in which operators' backend overrides are saved across restarts; nil disables saving.
    package var stateDirectory: String?
    /// The names of other nodes' files in that directory, which this node merges if it has no such file itself.
    package var adoptedFiles: [String] = []
    /// Receives the result of each save of the overrides.
    package var stateFileProblems: StateFileProblems = StateFileProblems()
    /// The gossip protocol's intervals, timeouts and size limits.
    package var gossip = GossipSettings()
    /// The DNS resolver options for seeds, which tests replace with a stub.
    var seedLookupOptions = SeedResolver.Options()

    /// The maximum number of seeds, and of resolved seed addresses, that are used.
    static let maxSeeds = 256

    package init(
        nodeName: String,
        epoch: UInt64,
        metadata: MemberMetadata,
        bindAddress: SocketAddress?,
        advertiseAddress: SocketAddress? = nil,
        seeds: [Seed] = [],
        security: Security,
        clusterName: String = "apus",
        gossipInterval: Duration = .milliseconds(100),
        stateDirectory: String? = nil
    ) {
        self.nodeName = nodeName
        self.epoch = epoch
        self.metadata = metadata
        self.bindAddress = bindAddress
        self.advertiseAddress = advertiseAddress
        self.seeds = seeds
        self.security = security
        self.clusterName = clusterName
        self.gossipInterval = gossipInterval
        self.stateDirectory = stateDirectory
    }
}
