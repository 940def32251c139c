import Logging
import Multiplexing

/// Clients of one event loop whose connections were ended for misuse of HTTP/2 or HTTP/3, until they are logged.
struct AbuseNotes {
    /// The most reasons that are noted at a time: each gets a log line every second.
    private static let most = 16

    /// What happened for one reason at one listener.
    struct Note: Sendable {
        let listener: String
        let version: HTTPVersion
        let reason: String
        /// The first client's address.
        let client: String
        /// How many clients it happened to.
        var count = 1
    }

    private var notes: [Note] = []

    /// A client has lost its connection.
    mutating func add(_ abuse: ClientAbuse, by peer: StreamPeer) {
        let (reason, listener, version) = (abuse.text, peer.listener.name, peer.version)
        if let index = self.notes.firstIndex(where: {
            $0.reason == reason && $0.listener == listener && $0.version == version
        }) {
            self.notes[index].count += 1
        } else if self.notes.count < Self.most {
            self.notes.append(Note(listener: listener, version: version, reason: reason, client: peer.clientAddress))
        }
    }

    /// Returns all notes and forgets them.
    mutating func take() -> [Note] {
        defer { self.notes = [] }
        return self.notes
    }
}

extension ProxyServer {
    /// Tells the log of clients that lost their connections.
    func tell(_ notes: [AbuseNotes.Note]) {
        for note in notes {
            self.logger.warning(
                "a client lost its \(note.version.name) connection",
                metadata: [
                    "listener": "\(note.listener)", "client": "\(note.client)", "reason": "\(note.reason)",
                    "clients": "\(note.count)",
                ]
            )
        }
    }
}
