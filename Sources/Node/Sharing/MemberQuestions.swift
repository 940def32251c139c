import Cluster
import Gossip
import NIOConcurrencyHelpers
import Statistics

/// Topic-based request/response messaging between members.
///
/// Messages contain client addresses or secrets, so it is disabled in a cluster without a key.
final class MemberRPC: Sendable {
    /// A request type, sent as the first line of each request.
    struct Topic: Hashable, Sendable {
        fileprivate let line: [UInt8]
        fileprivate let isPatient: Bool

        /// Creates a topic.
        ///
        /// `usesLongTimeout` allows four seconds for large responses.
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

    /// Releases the cluster and the handlers to break their reference cycles.
    func end() { self.state.withLockedValue { $0 = State() } }

    // MARK: Members

    /// The name by which the members know this node.
    var ownName: String { self.state.withLockedValue { $0.view?.own.name } ?? self.configuredName }

    /// The other live members, sorted by name.
    var living: [ClusterView.Member] {
        guard let view = self.state.withLockedValue({ $0.view }) else { return [] }
        return view.living.filter { $0.identity.name != view.own.name }
    }

    /// The sorted names of the live members that can be called.
    var others: [String] {
        self.living.filter { self.hasKey && $0.protocolNumber ?? 0 >= GossipProtocol.topics }.map(\.identity.name)
    }

    /// Returns the names of the live members that did not respond.
    func missing(among answered: some Sequence<String>) -> [String] {
        Set(self.living.map(\.identity.name)).subtracting(answered).sorted()
    }

    // MARK: Requests

    /// Registers a topic's handler, which runs on the gossip event loop and must not block.
    func answer<Request: Packable & SendableMetatype, Response: Packable & SendableMetatype>(
        _ topic: Topic,
        by answerer: @escaping @Sendable (Request) -> Response
    ) {
        self.state.withLockedValue { state in
            state.answerers[topic] = { Packer.value(Request.self, in: $0).map { Packer.bytes(answerer($0)) } }
        }
    }

    /// Dispatches a request to its handler, or returns nil for an unknown topic.
    func answer(_ question: [UInt8]) -> [UInt8]? {
        let found = self.state.withLockedValue { $0.answerers.first { question.starts(with: $0.key.line) } }
        guard self.hasKey, let (topic, answerer) = found else { return nil }
        return answerer(Array(question.dropFirst(topic.line.count)))
    }

    /// Sends a request to the named members, or to all if `names` is nil, and returns the responses by member.
    ///
    /// An unresponsive member delays the result by up to one second, or four with a long timeout.
    func ask<Response: Packable>(
        _ topic: Topic,
        _ question: some Packable,
        of names: [String]? = nil,
        for type: Response.Type
    ) async -> [String: Response] {
        let asked = Set(self.others).intersection(names ?? self.others)
        guard !asked.isEmpty, let cluster = self.state.withLockedValue({ $0.cluster }) else { return [:] }
        var answers: [String: Response] = [:]
        for reply in await cluster.inquire(topic.line + Packer.bytes(question), of: asked, isPatient: topic.isPatient) {
            if case .answered(let bytes) = reply.outcome { answers[reply.member] = Packer.value(type, in: bytes) }
        }
        return answers
    }
}
