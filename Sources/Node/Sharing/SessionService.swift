import Base
import Proxy
import ServiceLifecycle
import Sharing
import Statistics

/// Replicates OIDC sessions to other members, and selects the member that refreshes each session.
final class SessionService: Service, SessionMembers {
    private static let topic = MemberQuestions.Topic("refresh")

    private struct Answer: Packable, Sendable {
        /// False if the member does not have the session's OIDC client configured.
        var isTaken = false
        var records: [KeyedEntry] = []

        mutating func pack(_ packer: inout Packer) {
            packer.flag(&self.isTaken)
            packer.list(&self.records)
        }
    }

    let keeper: TableKeeper
    private let signIns: SignIns
    private let questions: MemberQuestions

    init(_ signIns: SignIns, _ part: Node.ClusterPart) {
        (self.signIns, self.questions) = (signIns, part.questions)
        self.keeper = TableKeeper(signIns.table, name: "sessions", part)
        part.questions.answer(Self.topic) { (request: RefreshRequest) in
            signIns.answer(request).map { Answer(isTaken: true, records: $0) } ?? Answer()
        }
    }

    func run() async throws {
        self.signIns.use(self)
        defer { self.signIns.use(nil) }
        await cancelWhenGracefulShutdown { await self.keeper.run() }
    }

    func send(_ records: [KeyedEntry]) async { await self.keeper.send(records) }

    /// Delegates a refresh to the first responding member, in a per-session order on which all members agree.
    func delegate(_ request: RefreshRequest, of session: SharedKey) async -> [KeyedEntry]? {
        func rank(_ name: String) -> UInt64 { Mixing.combine(Mixing.hash(name), session.low) }
        let own = rank(self.questions.ownName)
        for member in self.questions.others.filter({ rank($0) < own }).sorted(by: { rank($0) < rank($1) }) {
            let answer = await self.questions.ask(Self.topic, request, of: [member], for: Answer.self)[member]
            if let answer, answer.isTaken { return answer.records }
        }
        return nil
    }
}
