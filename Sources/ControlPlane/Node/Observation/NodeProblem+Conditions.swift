import Control
import Discovery
import NIOConcurrencyHelpers
import Statistics

extension NodeProblem {
    /// Returns the problems with the node's configuration and backend lists.
    static func current(_ readiness: NodeReadiness, _ discovery: Discovery) -> [NodeProblem] {
        var problems: [NodeProblem] = []
        if let text = readiness.lastReload.problem { problems.append(NodeProblem(.warning, .reload, text)) }
        if let text = readiness.revisionProblem.withLockedValue({ $0 }) {
            problems.append(NodeProblem(.warning, .revision, text))
        }
        var reportedPools: Set<String> = []
        for source in discovery.sourceStatuses {
            guard let text = PoolReport.DiscoverySource(source).problem, reportedPools.insert(source.pool).inserted
            else { continue }
            problems.append(NodeProblem(.warning, .backendList, text, pool: source.pool))
        }
        return problems
    }
}
