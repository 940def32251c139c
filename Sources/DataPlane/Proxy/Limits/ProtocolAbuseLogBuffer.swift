import Multiplexing

/// Aggregates one event loop's disconnects for HTTP/2 or HTTP/3 abuse until they are logged.
struct ProtocolAbuseLogBuffer {
    /// The maximum number of (listener, reason) entries, which bounds the log volume: each produces one line per
    /// second.
    private static let maxEntries = 16

    /// The clients that one listener disconnected for one kind of protocol abuse.
    struct Entry: Sendable {
        let listener: String
        let version: HTTPVersion
        let reason: String
        /// The address of the first client that was disconnected for this reason.
        let firstClientAddress: String
        var count = 1
    }

    private var entries: [Entry] = []

    /// Records that a client was disconnected for protocol abuse.
    mutating func add(_ abuse: ProtocolAbuseKind, from peer: MultiplexedClientInfo) {
        let (reason, listener, version) = (abuse.message, peer.listener.name, peer.version)
        if let index = self.entries.firstIndex(where: {
            $0.reason == reason && $0.listener == listener && $0.version == version
        }) {
            self.entries[index].count += 1
        } else if self.entries.count < Self.maxEntries {
            self.entries.append(
                Entry(listener: listener, version: version, reason: reason, firstClientAddress: peer.clientAddress)
            )
        }
    }

    /// Removes and returns all entries.
    mutating func takeEntries() -> [Entry] {
        defer { self.entries = [] }
        return self.entries
    }
}
