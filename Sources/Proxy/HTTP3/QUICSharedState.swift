package import ApusConfiguration
package import Gossip
import Multiplexing
import NIOConcurrencyHelpers
import NIOCore

/// The state shared by all of a node's HTTP/3 ports: the keys and the addresses of the other members.
package final class QUICSharedState: Sendable {
    /// Reads the cluster's shared keys.
    ///
    /// May block, and throws if the key file is invalid.
    package typealias KeySource = @Sendable (Configuration) throws -> KeyRing

    /// The cluster's view of a node or host that may own connections.
    enum ConnectionOwnerStatus {
        /// The node or host that owns the connection is alive at this address.
        ///
        /// The port is unused.
        case alive(SocketAddress)
        /// The node or host that owns the connection has left the cluster or is dead.
        case gone
    }

    private let localNames: (node: String, host: String)
    let keySource: KeySource?
    private let currentKeys = NIOLockedValueBox<QUICKeys?>(nil)
    private let members = NIOLockedValueBox<[(name: String, host: String, place: ConnectionOwnerStatus)]>([])
    /// An index of ``members``, built on demand.
    private let statusByOwner = NIOLockedValueBox<[QUICSocketGroupID.Owner: ConnectionOwnerStatus]?>(nil)

    /// `node` and `host` are the names known to other members.
    ///
    /// Without `keys`, no listener serves HTTP/3.
    package init(node: String = "", host: String = "", keys: KeySource? = nil) {
        self.localNames = (node, host)
        self.keySource = keys
    }

    /// The QUIC keys, or nil until a listener enables HTTP/3.
    var keys: QUICKeys? { self.currentKeys.withLockedValue { $0 } }

    /// Loads the QUIC keys for a configuration, or returns nil if no listener needs them.
    func readKeys(for configuration: Configuration) throws -> QUICKeys? {
        guard configuration.listeners.contains(where: \.http3), let ring = try self.keySource?(configuration) else {
            return nil
        }
        return QUICKeys(ring.sealingKey.secret, others: ring.keys.dropFirst().map(\.secret))
    }

    /// Installs new keys.
    ///
    /// Nil keeps the old ones, for connections that remain from an earlier configuration.
    func setKeys(_ keys: QUICKeys?) { self.currentKeys.withLockedValue { $0 = keys ?? $0 } }

    /// Returns the owner and address encoded in the connection IDs issued on these sockets.
    func socketGroupID(of sockets: QUICSockets) -> QUICSocketGroupID {
        QUICSocketGroupID(
            sockets.isInherited ? .host(self.localNames.host) : .node(self.localNames.node),
            addressHash: sockets.address.ipAddress ?? "",
            port: UInt16(clamping: sockets.address.port ?? 0)
        )
    }

    /// Updates the member list.
    package func apply(_ view: ClusterView) {
        let members = view.members.map { member in
            let address = try? SocketAddress(packedIPAddress: ByteBuffer(bytes: member.address.bytes), port: 0)
            let place: ConnectionOwnerStatus = if member.isLive, let address { .alive(address) } else { .gone }
            return (name: member.identity.name, host: member.metadata.host, place: place)
        }
        self.members.withLockedValue { $0 = members }
        self.statusByOwner.withLockedValue { $0 = nil }
    }

    /// Returns the liveness of the node or host that owns a connection, or nil if it is not a cluster member.
    func status(of owner: QUICSocketGroupID.Owner) -> ConnectionOwnerStatus? {
        self.statusByOwner.withLockedValue { statusByOwner in
            if statusByOwner == nil {
                let pairs = self.members.withLockedValue { $0 }.flatMap {
                    [(QUICSocketGroupID.Owner.node($0.name), $0.place), (.host($0.host), $0.place)]
                }
                // A host counts as alive if any of its instances is alive.
                statusByOwner = Dictionary(pairs) { one, other in if case .gone = one { other } else { one } }
            }
            return statusByOwner?[owner]
        }
    }
}
