import Gossip

/// The idle outgoing connections for queries, by member.
///
/// Confined to its event loop.
final class PeerConnectionPool {
    static let maxConnectionsPerMember: Int = 4

    /// A member that has restarted or moved gets new connections.
    private struct Key: Hashable {
        var identity: MemberIdentity
        var address: PeerAddress
    }

    private let idleConnections: IdleConnectionSet
    private var connections: [Key: [OutboundGossipHandler]] = [:]

    init(idleConnections: IdleConnectionSet) { self.idleConnections = idleConnections }

    /// Removes and returns the most recently used connection, so that surplus ones expire.
    func take(for member: ClusterView.Member) -> OutboundGossipHandler? {
        let key: Key = Key(identity: member.identity, address: member.address)
        guard let connection = self.connections[key]?.last else { return nil }
        self.remove(connection, at: key)
        return connection
    }

    /// Keeps a connection for the member's next query, or closes it if there are enough.
    func add(_ connection: OutboundGossipHandler, for member: ClusterView.Member) {
        let key: Key = Key(identity: member.identity, address: member.address)
        guard !connection.isClosed, self.connections[key]?.count ?? 0 < Self.maxConnectionsPerMember,
            self.idleConnections.add(connection, seconds: IdleConnectionSet.outboundSeconds)
        else { return connection.close() }
        self.connections[key, default: []].append(connection)
        connection.onClose = { self.remove(connection, at: key) }
    }

    func closeAll(for member: ClusterView.Member) {
        while let connection = self.take(for: member) { connection.close() }
    }

    private func remove(_ connection: OutboundGossipHandler, at key: Key) {
        connection.onClose = nil
        self.idleConnections.remove(connection)
        self.connections[key]?.removeAll { $0 === connection }
        if self.connections[key]?.isEmpty == true { self.connections[key] = nil }
    }
}
