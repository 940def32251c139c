import Control
import Proxy
import ServiceLifecycle

/// What a node does together with the programs of the other members, apart from balancing.
struct CommonWork: Sendable {
    private let questions: MemberQuestions
    private let bans: BanService

    init(_ part: Node.ClusterPart, proxy: ProxyServer, reload: Reload, lists: ListClient) {
        self.questions = part.questions
        self.bans = BanService(proxy.bans, part, client: lists) { reload.whole }
    }

    /// Reads what was kept on disk, before the node takes requests.
    func restore() async {
        await self.bans.restore()
    }

    var services: [any Service] { [self.bans] }

    func end() { self.questions.end() }

    /// Adds its reports and commands to those of the admin API.
    func extend(_ sources: ControlSources) -> ControlSources {
        var extended = sources
        extended.bans = self.bans
        extended.metrics = { await sources.metrics() + Metrics.families(of: self.bans) }
        return extended
    }
}
