import Logging
import Multiplexing

/// Aggregates one event loop's disconnects for HTTP/2 or HTTP/3 abuse until they are logged.
struct AbuseLogBuffer {
    /// Bounds the log volume: each entry produces one line per second.
    private static let most = 16

    /// The disconnects for one reason on one listener.
    struct Entry: Sendable {
        let listener: String
        let version: HTTPVersion
        let reason: String
        /// The first client's address.
        let client: String
        var count = 1
    }

    private var notes: [Entry] = []

    /// Records a disconnect.
    mutating func add(_ abuse: ClientAbuse, by peer: StreamPeer) {
        let (reason, listener, version) = (abuse.text, peer.listener.name, peer.version)
        if let index = self.notes.firstIndex(where: {
            $0.reason == reason && $0.listener == listener && $0.version == version
        }) {
            self.notes[index].count += 1
        } else if self.notes.count < Self.most {
            self.notes.append(Entry(listener: listener, version: version, reason: reason, client: peer.clientAddress))
        }
    }

    /// Removes and returns all entries.
    mutating func take() -> [Entry] {
        defer { self.notes = [] }
        return self.notes
    }
}

extension ProxyServer {
    func tell(_ notes: [AbuseLogBuffer.Entry]) {
        for note in notes {
            self.logger.warning(
                "a client lost its \(note.version.name) connection for protocol abuse",
                metadata: [
                    "listener": "\(note.listener)", "client": "\(note.client)", "reason": "\(note.reason)",
                    "clients": "\(note.count)",
                ]
            )
        }
    }
}
