import Gossip
import Routing

extension ClientCounts.Report {
    /// What another member told.
    init(_ count: LoadReport.ClientCount) {
        self.init(key: count.key.rawValue, count: count.count, asks: count.asks)
    }
}

extension LoadReport.ClientCount {
    /// What other members are told.
    init(_ report: ClientCounts.Report) {
        self.init(key: CountedKey(rawValue: report.key), count: report.count, asks: report.asks)
    }
}
