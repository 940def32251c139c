import Base
import Glibc
package import Logging
import Synchronization

/// Keeps the latest log messages of level `notice` or above, for the node's status report.
package final class RecentLogMessages: Sendable {
    package struct Message: Sendable, Equatable {
        /// When the message was logged, in Unix seconds.
        package var time: Int64
        package var level: Logger.Level
        /// The message and its fields, as on a terminal but without the time.
        package var text: String
    }

    static let maxMessages = 30
    /// The maximum length of a message in bytes.
    private static let maxMessageBytes = 512
    /// The least severe level that is kept; lower ones are for debugging.
    private static let minimumLevel = Logger.Level.notice

    private let messages = Mutex<[Message]>([])

    /// The retained log messages, oldest first.
    package var retainedMessages: [Message] { self.messages.withLock { $0 } }

    /// Stores a log message if its level is at least ``minimumLevel``.
    func record(_ message: NodeLogMessage) {
        guard message.level >= Self.minimumLevel else { return }
        // Remove client addresses, because recent messages can be read without an admin token.
        var message = message
        message.metadata["client"] = nil
        let text = TextSanitizer.sanitize(message.lineWithoutTimeAndNode, maxBytes: Self.maxMessageBytes)
        let kept = Message(time: Int64(Glibc.time(nil)), level: message.level, text: text)
        self.messages.withLock { messages in
            if messages.count >= Self.maxMessages { messages.removeFirst() }
            messages.append(kept)
        }
    }
}
