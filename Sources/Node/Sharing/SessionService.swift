import Base
import Proxy
import ServiceLifecycle
import Sharing
import Statistics

/// Shares the sessions of `openid` with the members, and finds the one whose turn it is to refresh a session.
final class SessionService: Service, SessionMembers {
    private static let topic = MemberQuestions.Topic("refresh")

    private struct Answer: Packable, Sendable {
        /// False at a member that does not have the session's client.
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

    /// All members put one another in the same order for a session; the first that answers has the turn.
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
