package import ApusConfiguration
package import Gossip
import Multiplexing
import NIOConcurrencyHelpers
import NIOCore

/// The state shared by all of a node's HTTP/3 ports: the ``QUICKeys`` and the addresses of the other cluster members.
package final class QUICSharedState: Sendable {
    /// Reads the cluster's shared keys.
    ///
    /// May block, and throws if the key file is invalid.
    package typealias KeySource = @Sendable (Configuration) throws -> KeyRing

    /// Whether the node or host that owns a QUIC connection is alive, according to cluster membership.
    enum ConnectionOwnerStatus {
        /// The node or host that owns the connection is alive at this address.
        ///
        /// The port is unused.
        case alive(SocketAddress)
        /// The node or host that owns the connection has left the cluster or is dead.
        case gone
    }

    private let localNodeAndHostNames: (node: String, host: String)
    let keySource: KeySource?
    private let currentKeys = NIOLockedValueBox<QUICKeys?>(nil)
    private let clusterMembers = NIOLockedValueBox<[(name: String, host: String, ownerStatus: ConnectionOwnerStatus)]>(
        [])
    /// The liveness of each node and host, built on demand from ``clusterMembers``.
    private let livenessByConnectionOwner = NIOLockedValueBox<[QUICSocketGroupID.Owner: ConnectionOwnerStatus]?>(nil)

    /// Creates the shared state.
    ///
    /// `node` and `host` are the names by which other cluster members know this node and its host. Without `keys`, no
    /// listener serves HTTP/3.
    package init(node: String = "", host: String = "", keys: KeySource? = nil) {
        self.localNodeAndHostNames = (node, host)
        self.keySource = keys
    }

    /// The QUIC keys, or nil until a listener enables HTTP/3.
    var keys: QUICKeys? { self.currentKeys.withLockedValue { $0 } }

    /// Loads the QUIC keys for a configuration, or returns nil if no listener needs them.
    func readKeys(for configuration: Configuration) throws -> QUICKeys? {
        guard configuration.listeners.contains(where: \.isHTTP3Enabled), let ring = try self.keySource?(configuration)
        else {
            return nil
        }
        return QUICKeys(ring.sealingKey.secret, others: ring.keys.dropFirst().map(\.secret))
    }

    /// Installs new QUIC keys.
    ///
    /// Passing nil keeps the old ones, which connections from an earlier configuration may still need.
    func setKeys(_ keys: QUICKeys?) { self.currentKeys.withLockedValue { $0 = keys ?? $0 } }

    /// Returns the identifier embedded in the QUIC connection IDs issued on these sockets: the owning node or host, and
    /// the listening address.
    func socketGroupID(of sockets: QUICSockets) -> QUICSocketGroupID {
        QUICSocketGroupID(
            sockets.isInherited ? .host(self.localNodeAndHostNames.host) : .node(self.localNodeAndHostNames.node),
            addressHash: sockets.address.ipAddress ?? "",
            port: UInt16(clamping: sockets.address.port ?? 0)
        )
    }

    /// Updates the liveness and addresses of the cluster members that may own QUIC connections.
    package func updateMembers(from clusterView: ClusterView) {
        let members = clusterView.members.map { member in
            let address = try? SocketAddress(packedIPAddress: ByteBuffer(bytes: member.address.bytes), port: 0)
            let ownerStatus: ConnectionOwnerStatus = if member.isLive, let address { .alive(address) } else { .gone }
            return (name: member.identity.name, host: member.metadata.host, ownerStatus: ownerStatus)
        }
        self.clusterMembers.withLockedValue { $0 = members }
        self.livenessByConnectionOwner.withLockedValue { $0 = nil }
    }

    /// Returns the liveness of the node or host that owns a connection, or nil if it is not a cluster member.
    func status(of owner: QUICSocketGroupID.Owner) -> ConnectionOwnerStatus? {
        self.livenessByConnectionOwner.withLockedValue { statusByOwner in
            if statusByOwner == nil {
                let pairs = self.clusterMembers.withLockedValue { $0 }.flatMap {
                    [(QUICSocketGroupID.Owner.node($0.name), $0.ownerStatus), (.host($0.host), $0.ownerStatus)]
                }
                // A host counts as alive if any Apus instance on it is alive.
                statusByOwner = Dictionary(pairs) { one, other in if case .gone = one { other } else { one } }
            }
            return statusByOwner?[owner]
        }
    }
}
