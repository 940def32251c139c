import Synchronization

/// Remembers questions whose last answer was long, so that they are next asked over TCP at once, not over UDP first.
final class LongAnswers: Sendable {
    /// The most questions that are remembered.
    private static let limit = 4_096

    private struct Question: Hashable {
        var name: String
        var type: RecordType
    }

    private let questions = Mutex<Set<Question>>([])

    /// Whether the last answer to a question was long.
    func contains(_ name: String, _ type: RecordType) -> Bool {
        questions.withLock { $0.contains(Question(name: name, type: type)) }
    }

    func note(_ name: String, _ type: RecordType, isLong: Bool) {
        let question = Question(name: name, type: type)
        questions.withLock { questions in
            if !isLong {
                questions.remove(question)
            } else if questions.count < Self.limit {
                questions.insert(question)
            }
        }
    }
}
