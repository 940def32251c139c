import Base
import Certificates
import Gossip

/// The kinds of state that members share, each with how it is copied and stored.
///
/// ``StartupStateSyncBarrier`` and ``StateDirectory`` follow these declarations, and `SharedStateMatrixTests` takes
/// every kind through each way in which hosts come and go.
enum SharedStateKind: String, CaseIterable, Sendable {
    case overrides
    case certificates
    case domains = "on-demand certificates"
    case bans
    case bannedNetworks = "banned networks"
    case sessions
    case stickyKeys = "sticky keys"
    case activeBackends = "active backends"
    case rateLimits = "rate limits"
    case rollouts
    case blocklists

    /// How a starting node gets the state from members.
    enum Transfer: Sendable {
        /// In the startup sync; a secret needs a cluster key.
        case sync(isSecret: Bool)
        /// After the startup sync, because the configuration names what to load.
        case onDemand
    }

    /// How the state directory holds the state, and how a node with a new name gets it.
    enum Storage: Sendable {
        case none
        /// Files `PREFIX-NODE.txt`. The node merges the files of all earlier names.
        case merged(prefixes: [String])
        /// A file `PREFIX-NODE.bin`. The node copies the newest.
        case table(prefix: String)
        /// Files `PREFIX-ID-NODE.bin`. The node copies the newest of each ID.
        case snapshots(prefix: String)
        /// A directory `PREFIX-NODE`. The node copies the one in which one of the `indexes` was written last.
        case directory(prefix: String, indexes: [String])
    }

    var declaration: (transfer: Transfer, storage: Storage) {
        let secret: Transfer = .sync(isSecret: true)
        return switch self {
        case .overrides: (.sync(isSecret: false), .merged(prefixes: BackendOverride.Kind.allCases.map(\.rawValue)))
        case .certificates: (secret, .merged(prefixes: [CertificateManager.stateFilePrefix]))
        case .domains: (secret, .table(prefix: "domains"))
        case .bans: (secret, .table(prefix: "bans"))
        case .bannedNetworks: (secret, .table(prefix: "banned-networks"))
        case .sessions: (secret, .table(prefix: "sessions"))
        case .stickyKeys: (secret, .table(prefix: "sticky"))
        case .activeBackends: (secret, .table(prefix: "active"))
        case .rateLimits: (.sync(isSecret: false), .none)
        case .rollouts: (secret, .directory(prefix: "rollouts", indexes: RolloutStore.checkpointFileNames))
        case .blocklists: (.onDemand, .snapshots(prefix: "blocklist"))
        }
    }

    /// The beginnings of the names of this kind's files.
    var prefixes: [String] {
        switch self.declaration.storage {
        case .none: []
        case .merged(let prefixes): prefixes
        case .table(let prefix), .snapshots(let prefix), .directory(let prefix, _): [prefix]
        }
    }

    var suffix: String {
        switch self.declaration.storage {
        case .none, .directory: ""
        case .merged: ".txt"
        case .table, .snapshots: ".bin"
        }
    }

    /// Returns the path of a node's table, snapshot or directory.
    func path(id: String? = nil, node: String, in directory: String) -> String {
        let stem: String = (self.prefixes.prefix(1) + (id.map { [$0] } ?? [])).joined(separator: "-")
        return StateFile.path(stem, node: node, suffix: self.suffix, in: directory)
    }
}
