import ApusConfiguration
import Statistics

extension RequestDryRunReport {
    static let randomSplitNote = "the route splits traffic by weight, so this result is one random sample"
}

extension RequestDryRunReport.Route {
    init(_ route: ApusConfiguration.Route, number: Int, pools: [String]) {
        let target = route.targetSummary(poolNames: pools)
        self.init(number: number, source: route.source.displayText, match: route.match.summary, target: target)
    }

    init(_ route: TCPListenerRoute, number: Int, pools: [String]) {
        let target = route.targetSummary(poolNames: pools)
        self.init(number: number, source: route.source.displayText, match: route.summary, target: target)
    }
}

extension Route {
    /// Substrings that identify the names of headers that usually carry credentials.
    private static let credentialHeaderSubstrings = [
        "auth", "cookie", "credential", "key", "passw", "secret", "signature", "token",
    ]

    /// The lowercase names of the route's headers that use `${file:PATH}` or are named like credentials.
    var secretHeaderNames: [String] {
        let added = (self.requestHeaders.set + self.requestHeaders.add).map { $0.name.lowercased() }
        let credentials = added.filter { name in Self.credentialHeaderSubstrings.contains { name.contains($0) } }
        return credentials + self.source.secretKeys + self.splitTargetRoutes.flatMap(\.secretHeaderNames)
    }

    /// Whether the route splits traffic at random, so that identical requests may go to different targets.
    var splitsTrafficRandomly: Bool {
        guard case .split(let shares, key: nil) = self.target else { return false }
        return shares.count { $0.weight > 0 } > 1
    }
}
