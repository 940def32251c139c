import Base
import Proxy
import ServiceLifecycle
import Sharing
import Statistics

/// Replicates OIDC sessions to other members, and selects the member that refreshes each session.
final class OIDCSessionService: Service, OIDCSessionPeers {
    private static let topic = MemberRPC.Topic("refresh")

    private struct RefreshResponse: Packable, Sendable {
        /// False if the member does not have the session's OIDC client configured.
        var isTaken = false
        var records: [SharedTableRecord] = []

        mutating func pack(_ packer: inout Packer) {
            packer.flag(&self.isTaken)
            packer.list(&self.records)
        }
    }

    let keeper: TableReplicator
    private let signIns: OIDCSessionRegistry
    private let questions: MemberRPC

    init(_ signIns: OIDCSessionRegistry, _ part: Node.ClusterContext) {
        (self.signIns, self.questions) = (signIns, part.questions)
        self.keeper = TableReplicator(signIns.table, name: "sessions", part)
        part.questions.answer(Self.topic) { (request: OIDCRefreshRequest) in
            signIns.answer(request).map { RefreshResponse(isTaken: true, records: $0) } ?? RefreshResponse()
        }
    }

    func run() async throws {
        self.signIns.use(self)
        defer { self.signIns.use(nil) }
        await cancelWhenGracefulShutdown { await self.keeper.run() }
    }

    func send(_ records: [SharedTableRecord]) async { await self.keeper.send(records) }

    /// Delegates a refresh to the first responding member, in a per-session order on which all members agree.
    func delegate(_ request: OIDCRefreshRequest, of session: SharedTableKey) async -> [SharedTableRecord]? {
        func rank(_ name: String) -> UInt64 { HashMixer.combine(HashMixer.hash(name), session.low) }
        let own = rank(self.questions.ownName)
        for member in self.questions.others.filter({ rank($0) < own }).sorted(by: { rank($0) < rank($1) }) {
            let answer = await self.questions.ask(Self.topic, request, of: [member], for: RefreshResponse.self)[member]
            if let answer, answer.isTaken { return answer.records }
        }
        return nil
    }
}
