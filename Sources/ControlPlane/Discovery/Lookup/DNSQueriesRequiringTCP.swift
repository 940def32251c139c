import Synchronization

/// Remembers DNS queries with large responses, so that they skip UDP and use TCP the next time.
final class DNSQueriesRequiringTCP: Sendable {
    /// The maximum number of DNS queries that are remembered as needing TCP.
    private static let maxEntries = 4_096

    private struct Question: Hashable {
        var name: String
        var type: DNSRecordType
    }

    private let questions = Mutex<Set<Question>>([])

    /// Whether the previous response to this DNS query was large enough to need TCP.
    func contains(_ name: String, _ type: DNSRecordType) -> Bool {
        questions.withLock { $0.contains(Question(name: name, type: type)) }
    }

    func record(_ name: String, _ type: DNSRecordType, isLargeResponse: Bool) {
        let question = Question(name: name, type: type)
        questions.withLock { questions in
            if !isLargeResponse {
                questions.remove(question)
            } else if questions.count < Self.maxEntries {
                questions.insert(question)
            }
        }
    }
}
