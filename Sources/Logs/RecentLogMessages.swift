import Base
import Glibc
package import Logging
import Synchronization

/// Keeps the latest notable log messages for the node's status.
package final class RecentLogMessages: Sendable {
    package struct Message: Sendable, Equatable {
        /// When it was logged, in seconds since 1970.
        package var time: Int64
        package var level: Logger.Level
        /// The message and its fields, as on a terminal but without the time.
        package var text: String
    }

    static let maxCount = 30
    /// The maximum length of a message in bytes.
    private static let maxSize = 512
    /// The least severe level that is kept; lower ones are for debugging.
    private static let minimumLevel = Logger.Level.notice

    private let messages = Mutex<[Message]>([])

    /// The messages, the oldest first.
    package var all: [Message] { self.messages.withLock { $0 } }

    /// Keeps a message, if it is severe enough.
    func record(_ message: NodeLogMessage) {
        guard message.level >= Self.minimumLevel else { return }
        // Remove client addresses, because recent messages can be read without an admin token.
        var message = message
        message.metadata["client"] = nil
        let text = TextSanitizer.sanitize(message.briefLine, maxBytes: Self.maxSize)
        let kept = Message(time: Int64(Glibc.time(nil)), level: message.level, text: text)
        self.messages.withLock { messages in
            if messages.count >= Self.maxCount { messages.removeFirst() }
            messages.append(kept)
        }
    }
}
