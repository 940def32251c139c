import Base
import Cluster
import Gossip
import NIOConcurrencyHelpers

/// Topic-based request/response messaging between members.
///
/// Most topics carry client addresses or secrets, so they are disabled in a cluster without a key.
final class MemberRPC: Sendable {
    /// A request type, sent as the first line of each request.
    struct Topic: Hashable, Sendable {
        fileprivate let name: String
        fileprivate let requestPrefix: [UInt8]
        fileprivate let usesLongTimeout: Bool
        fileprivate let isConfidential: Bool

        /// Creates a topic.
        ///
        /// `usesLongTimeout` allows four seconds for large responses. A confidential topic needs a cluster key.
        init(_ name: String, usesLongTimeout: Bool = false, isConfidential: Bool = true) {
            (self.name, self.isConfidential) = (name, isConfidential)
            (self.requestPrefix, self.usesLongTimeout) = (Array("\(name) 1\n".utf8), usesLongTimeout)
        }
    }

    private struct State {
        var handlers: [Topic: @Sendable ([UInt8]) -> [UInt8]?] = [:]
        var cluster: ClusterService?
        var view: ClusterView?
        /// The members that were unready when they were last seen not draining.
        var unready: Set<MemberIdentity> = []
        /// The sorted names of the other live members that accept queries.
        var peers: [String] = []
    }

    private let configuredNodeName: String
    let hasClusterKey: Bool
    private let state = NIOLockedValueBox(State())

    init(node name: String, hasClusterKey: Bool) {
        (self.configuredNodeName, self.hasClusterKey) = (name, hasClusterKey)
    }

    func setCluster(_ cluster: ClusterService) { self.state.withLockedValue { $0.cluster = cluster } }

    func updateMembers(from view: ClusterView) {
        self.state.withLockedValue { state in
            let unready: [ClusterView.Member] = view.members.filter {
                $0.metadata.isDraining ? state.unready.contains($0.identity) : !$0.metadata.isReady
            }
            (state.view, state.unready) = (view, Set(unready.map(\.identity)))
            state.peers = view.liveMembers.filter { $0.identity.name != view.localIdentity.name && $0.acceptsQueries }
                .map(\.identity.name)
        }
    }

    /// Releases the cluster and the handlers to break their reference cycles.
    func shutDown() { self.state.withLockedValue { $0 = State() } }

    // MARK: Members

    /// The name by which the members know this node.
    var localNodeName: String { self.localIdentity.name }

    var localIdentity: MemberIdentity {
        self.state.withLockedValue { $0.view?.localIdentity } ?? MemberIdentity(name: self.configuredNodeName, epoch: 0)
    }

    /// All known members, including this node, sorted by name.
    var allMembers: [ClusterView.Member] { self.state.withLockedValue { $0.view }?.members ?? [] }

    /// The other live members, sorted by name.
    var liveMembers: [ClusterView.Member] {
        guard let view = self.state.withLockedValue({ $0.view }) else { return [] }
        return view.liveMembers.filter { $0.identity.name != view.localIdentity.name }
    }

    /// The live members that this node does not work with, which the other lists omit.
    var outdatedMembers: [OutdatedMember] { self.state.withLockedValue { $0.view }?.outdatedMembers ?? [] }

    /// The other members with one of these presences, sorted by name.
    func members(_ presences: MemberPresence...) -> [ClusterView.Member] {
        let (name, now): (String, Duration) = (self.localNodeName, StatisticsSampler.now)
        return self.allMembers.filter { $0.identity.name != name && presences.contains($0.presence(now: now)) }
    }

    /// The hosts of the members that left in good health, by member name.
    ///
    /// A member that was unready before its drain may have been stopped for failing probes, and one whose host has a lost
    /// member may hide a crash.
    var hostsByDepartedMember: [String: String] {
        let unready: Set<MemberIdentity> = self.state.withLockedValue { $0.unready }
        let lostHosts: Set<String> = Set(self.members(.lost).map(\.metadata.host))
        let departed: [ClusterView.Member] = self.members(.left).filter {
            !unready.contains($0.identity) && !lostHosts.contains($0.metadata.host)
        }
        return Dictionary(departed.map { ($0.identity.name, $0.metadata.host) }) { $1 }
    }

    /// The hosts of all members that have not left, including this node, by member name.
    var hostsByMember: [String: String] {
        Dictionary(self.allMembers.filter { $0.state != .left }.map { ($0.identity.name, $0.metadata.host) }) { $1 }
    }

    /// The sorted names of the live members that can receive confidential RPC requests.
    var membersWithEncryptedRPC: [String] { self.hasClusterKey ? self.peers : [] }

    private var peers: [String] { self.state.withLockedValue { $0.peers } }

    /// Returns the names of the live members that did not respond.
    func unresponsiveMembers(excluding responders: some Sequence<String>) -> [String] {
        Set(self.liveMembers.map(\.identity.name)).subtracting(responders).sorted()
    }

    // MARK: Requests

    /// Registers a topic's handler, which runs on the gossip event loop and must not block.
    func registerHandler<Request: BinaryPackable & SendableMetatype, Response: BinaryPackable & SendableMetatype>(
        for topic: Topic,
        _ handler: @escaping @Sendable (Request) -> Response
    ) {
        self.state.withLockedValue { state in
            state.handlers[topic] = {
                BinaryPacker.decode(Request.self, in: $0).map { BinaryPacker.encode(handler($0)) }
            }
        }
    }

    /// Dispatches a request to its handler, or returns nil for an unknown topic.
    func dispatchRequest(_ request: [UInt8]) -> [UInt8]? {
        let found = self.state.withLockedValue { $0.handlers.first { request.starts(with: $0.key.requestPrefix) } }
        guard let (topic, handler) = found, self.hasClusterKey || !topic.isConfidential else { return nil }
        return handler(Array(request.dropFirst(topic.requestPrefix.count)))
    }

    /// Sends a request to the named members, or to all if `memberNames` is nil, and returns the responses by member.
    ///
    /// An unresponsive member delays the result by up to one second, or four with a long timeout. On a busy node, the
    /// request may first wait for a connection.
    func call<Response: BinaryPackable>(
        _ topic: Topic,
        _ request: some BinaryPackable,
        on memberNames: [String]? = nil,
        expecting responseType: Response.Type
    ) async -> [String: Response] {
        let peers = topic.isConfidential ? self.membersWithEncryptedRPC : self.peers
        let targets: Set<String> = memberNames.map { Set($0).intersection(peers) } ?? Set(peers)
        guard !targets.isEmpty, let cluster = self.state.withLockedValue({ $0.cluster }) else { return [:] }
        var responses: [String: Response] = [:]
        for reply in await cluster.queryPeers(
            topic.requestPrefix + BinaryPacker.encode(request),
            named: targets,
            topic: topic.name,
            usesLongTimeout: topic.usesLongTimeout
        ) {
            if case .responded(let bytes) = reply.outcome {
                responses[reply.memberName] = BinaryPacker.decode(responseType, in: bytes)
            }
        }
        return responses
    }
}
