import ApusConfiguration
import Base
import Statistics

extension RequestDryRunReport {
    static let randomSplitNote = "the route splits traffic by weight, so this result is one random sample"

    /// Hides the configuration's secrets, except in the lines that the simulated request itself contains.
    mutating func redact(_ secrets: Secrets, requestHead: [UInt8]) {
        let sent: Set<Substring> = Set(String(decoding: requestHead, as: UTF8.self).split { $0 == "\r\n" })
        func redacted(_ route: Route) -> Route {
            var route: Route = route
            (route.match, route.reason) = (secrets.redactPath(in: route.match), route.reason.map(secrets.redact))
            return route
        }
        self.request = self.request?.map { sent.contains($0[...]) ? $0 : secrets.redact($0) }
        (self.route, self.skippedRoutes) = (self.route.map(redacted), self.skippedRoutes.map(redacted))
        (self.location, self.reason) = (self.location.map(secrets.redact), self.reason.map(secrets.redact))
        self.notes = self.notes.map(secrets.redact)
        for index in self.filters.indices { self.filters[index].result = secrets.redact(self.filters[index].result) }
    }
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

    /// The lowercase names of the route's headers that contain a secret or are named like credentials.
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
