package import ApusConfiguration
package import Gossip
import Multiplexing
import NIOConcurrencyHelpers
import NIOCore

/// What all ports of HTTP/3 of a node have in common: the keys, and where the other members are.
package final class QUICShared: Sendable {
    /// Reads the keys that the nodes of a cluster share; may block, and throws what is wrong with their file.
    package typealias KeySource = @Sendable (Configuration) throws -> KeyRing

    /// What the cluster knows of somebody who may have connections.
    enum Whereabouts {
        /// The port of the address has no meaning.
        case living(SocketAddress)
        /// It has left, or is dead.
        case gone
    }

    private let names: (node: String, host: String)
    let source: KeySource?
    private let present = NIOLockedValueBox<QUICKeys?>(nil)
    private let members = NIOLockedValueBox<[(name: String, host: String, place: Whereabouts)]>([])
    /// Made of ``members`` when it is first needed.
    private let owners = NIOLockedValueBox<[QUICHome.Owner: Whereabouts]?>(nil)

    /// `node`, `host`: The names that other members know; without `keys` no listener serves HTTP/3.
    package init(node: String = "", host: String = "", keys: KeySource? = nil) {
        self.names = (node, host)
        self.source = keys
    }

    /// Nil before a listener has needed any.
    var keys: QUICKeys? { self.present.withLockedValue { $0 } }

    /// Reads the keys for a configuration; nil where no listener needs any.
    func readKeys(for configuration: Configuration) throws -> QUICKeys? {
        guard configuration.listeners.contains(where: \.http3), let ring = try self.source?(configuration) else {
            return nil
        }
        return QUICKeys(ring.sealing.secret, others: ring.keys.dropFirst().map(\.secret))
    }

    /// Puts keys in force; connections that are left of a former configuration keep theirs where there are none.
    func use(_ keys: QUICKeys?) { self.present.withLockedValue { $0 = keys ?? $0 } }

    /// What the IDs of connections at some sockets say.
    func home(of sockets: QUICSockets) -> QUICHome {
        QUICHome(
            sockets.isInherited ? .host(self.names.host) : .node(self.names.node),
            address: sockets.address.ipAddress ?? "",
            port: UInt16(clamping: sockets.address.port ?? 0)
        )
    }

    /// Takes the members from the cluster's view.
    package func apply(_ view: ClusterView) {
        let members = view.members.map { member in
            let address = try? SocketAddress(packedIPAddress: ByteBuffer(bytes: member.address.bytes), port: 0)
            let place: Whereabouts = if member.isLiving, let address { .living(address) } else { .gone }
            return (name: member.identity.name, host: member.facts.host, place: place)
        }
        self.members.withLockedValue { $0 = members }
        self.owners.withLockedValue { $0 = nil }
    }

    /// Nil for an owner that is no member.
    func whereabouts(of owner: QUICHome.Owner) -> Whereabouts? {
        self.owners.withLockedValue { owners in
            if owners == nil {
                let pairs = self.members.withLockedValue { $0 }.flatMap {
                    [(QUICHome.Owner.node($0.name), $0.place), (.host($0.host), $0.place)]
                }
                // A host lives as long as one of its instances does.
                owners = Dictionary(pairs) { one, other in if case .gone = one { other } else { one } }
            }
            return owners?[owner]
        }
    }
}
