/// Measures how much of an outage the canary has ended, in shares of its requests.
///
/// The best baseline counts: one without the outage shows the usual traffic, so it leaves nothing to excuse.
struct OutageRepair {
    private let canary: RequestOutcomeCounts
    private let baselines: [RequestOutcomeCounts]

    init(canary: RequestOutcomeCounts, baselines: [RequestOutcomeCounts]) {
        let usable: [RequestOutcomeCounts] = baselines.filter { $0.requests >= CanaryAnalysis.minBaselineRequests }
        self.canary = canary
        self.baselines = usable.isEmpty ? [baselines.reduce(RequestOutcomeCounts(), +)] : usable
    }

    /// The share that no longer fails, whatever response it gets now.
    var endedFailures: Double { decrease(in: \.failures) }

    /// The share of ordinary rejections that failures may have hidden: at most one for each new success.
    var excusedRejections: Double { min(endedFailures, newSuccesses) }

    /// The share that got errors and now reaches a working site: the new successes, and at most as many other responses.
    var restoredTraffic: Double { min(baselineShare(of: \.errors), 2 * newSuccesses) }

    /// The share that got errors and now gets a backend's successful response.
    private var newSuccesses: Double {
        min(decrease(in: \.errors), decrease { $0.errors + $0.redirects + $0.localResponses })
    }

    private func decrease(in count: (RequestOutcomeCounts) -> Int) -> Double {
        max(0, baselineShare(of: count) - canary.share(of: count))
    }

    private func baselineShare(of count: (RequestOutcomeCounts) -> Int) -> Double {
        baselines.map { $0.share(of: count) }.min() ?? 0
    }
}

extension RequestOutcomeCounts {
    fileprivate var errors: Int { failures + clientErrors }

    fileprivate func share(of count: (Self) -> Int) -> Double { min(1, Double(count(self)) / Double(max(1, requests))) }
}
