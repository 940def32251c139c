import ClientLimits
import Gossip

extension ClientConnectionCounts.Report {
    /// Converts a count received from another member.
    init(_ count: LoadReport.ClientCount) {
        self.init(
            clientHash: count.key.rawValue,
            connectionCount: count.count,
            requestsPeerCounts: count.wantsPeerCounts
        )
    }
}

extension LoadReport.ClientCount {
    /// Converts a local count for sending to other members.
    init(_ report: ClientConnectionCounts.Report) {
        self.init(
            key: ConnectionLimitClientID(rawValue: report.clientHash),
            count: report.connectionCount,
            wantsPeerCounts: report.requestsPeerCounts
        )
    }
}
