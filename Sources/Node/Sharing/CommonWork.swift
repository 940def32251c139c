import Control
import Proxy
import ServiceLifecycle

/// What a node does together with the programs of the other members, apart from balancing.
struct CommonWork: Sendable {
    private let questions: MemberQuestions
    private let bans: BanService
    private let requests: RequestService
    private let sessions: SessionService

    init(_ part: Node.ClusterPart, proxy: ProxyServer, reload: Reload, lists: ListClient) {
        self.questions = part.questions
        self.bans = BanService(proxy.bans, part, client: lists) { reload.whole }
        self.requests = RequestService(of: proxy, questions: part.questions)
        self.sessions = SessionService(proxy.signIns, part)
    }

    /// Reads what was kept on disk, before the node takes requests.
    func restore() async {
        await self.bans.restore()
        await self.sessions.keeper.restore()
    }

    var services: [any Service] { [self.bans, self.requests, self.sessions] }

    func end() { self.questions.end() }

    /// Adds its reports and commands to those of the admin API.
    func extend(_ sources: ControlSources) -> ControlSources {
        var extended = sources
        extended.bans = self.bans
        extended.requests = self.requests
        extended.metrics = { await sources.metrics() + Metrics.families(of: self.bans) }
        return extended
    }
}
