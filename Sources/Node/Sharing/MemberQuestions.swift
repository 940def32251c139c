import Cluster
import Gossip
import NIOConcurrencyHelpers
import Statistics

/// Asks the programs of other members about a topic, and passes their questions to whoever answers that topic here.
///
/// These questions have people's addresses or secrets, so a cluster without a key asks and answers none.
final class MemberQuestions: Sendable {
    /// The line that a question begins with.
    struct Topic: Hashable, Sendable {
        fileprivate let line: [UInt8]
        fileprivate let isPatient: Bool

        /// `isPatient`: Whether a member has four seconds to answer, since its answers are long.
        init(_ name: String, isPatient: Bool = false) {
            (self.line, self.isPatient) = (Array("\(name) 1\n".utf8), isPatient)
        }
    }

    private struct State {
        var answerers: [Topic: @Sendable ([UInt8]) -> [UInt8]?] = [:]
        var cluster: ClusterService?
        var view: ClusterView?
    }

    private let configuredName: String
    private let hasKey: Bool
    private let state = NIOLockedValueBox(State())

    init(node name: String, hasKey: Bool) { (self.configuredName, self.hasKey) = (name, hasKey) }

    func use(_ cluster: ClusterService) { self.state.withLockedValue { $0.cluster = cluster } }

    func apply(_ view: ClusterView) { self.state.withLockedValue { $0.view = view } }

    /// Lets go of the cluster and the answerers, which refer to this object themselves.
    func end() { self.state.withLockedValue { $0 = State() } }

    // MARK: Members

    /// The name by which the members know this node.
    var ownName: String { self.state.withLockedValue { $0.view?.own.name } ?? self.configuredName }

    /// The other living members, by name.
    var living: [ClusterView.Member] {
        guard let view = self.state.withLockedValue({ $0.view }) else { return [] }
        return view.living.filter { $0.identity.name != view.own.name }
    }

    /// Names of those of them that can be asked, sorted.
    var others: [String] {
        self.living.filter { self.hasKey && $0.protocolNumber ?? 0 >= GossipProtocol.topics }.map(\.identity.name)
    }

    /// Names of living members that are not among those that have answered.
    func missing(among answered: some Sequence<String>) -> [String] {
        Set(self.living.map(\.identity.name)).subtracting(answered).sorted()
    }

    // MARK: Questions

    /// Has a closure answer the questions of a topic; it runs on the event loop of gossip, and must not block.
    func answer<Question: Packable & SendableMetatype, Answer: Packable & SendableMetatype>(
        _ topic: Topic,
        by answerer: @escaping @Sendable (Question) -> Answer
    ) {
        self.state.withLockedValue { state in
            state.answerers[topic] = { Packer.value(Question.self, in: $0).map { Packer.bytes(answerer($0)) } }
        }
    }

    /// Nil for a question without a known topic.
    func answer(_ question: [UInt8]) -> [UInt8]? {
        let found = self.state.withLockedValue { $0.answerers.first { question.starts(with: $0.key.line) } }
        guard self.hasKey, let (topic, answerer) = found else { return nil }
        return answerer(Array(question.dropFirst(topic.line.count)))
    }

    /// The answers by the members' names; takes up to a second where one is silent, and four for a patient topic.
    ///
    /// `names`: Whom to ask; nil for all.
    func ask<Answer: Packable>(
        _ topic: Topic,
        _ question: some Packable,
        of names: [String]? = nil,
        for type: Answer.Type
    ) async -> [String: Answer] {
        let asked = Set(self.others).intersection(names ?? self.others)
        guard !asked.isEmpty, let cluster = self.state.withLockedValue({ $0.cluster }) else { return [:] }
        var answers: [String: Answer] = [:]
        for reply in await cluster.inquire(topic.line + Packer.bytes(question), of: asked, isPatient: topic.isPatient) {
            if case .answered(let bytes) = reply.outcome { answers[reply.member] = Packer.value(type, in: bytes) }
        }
        return answers
    }
}
