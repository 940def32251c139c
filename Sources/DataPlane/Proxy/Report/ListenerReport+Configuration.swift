import ApusConfiguration
import Base
import Statistics

extension ListenerReport {
    /// Describes a listener's configuration for operators.
    init(_ listener: Listener, poolNames: [String], secrets: Secrets) {
        self.init()
        self.name = listener.name
        self.protocolName = listener.udpSessionLimits != nil ? "udp" : listener.tcpRoutes != nil ? "tcp" : "http"
        self.usesTLS = listener.tls != nil
        self.clientLimitDescription = Self.limitSummary(listener.rateLimits, listener.clientLimit)
        self.routes =
            listener.tcpRoutes.map { routes in
                routes.map { route in
                    RouteReport(match: route.summary, target: route.targetSummary(poolNames: poolNames), limit: nil)
                }
            }
            ?? Self.httpRouteReports(of: listener, poolNames: poolNames, secrets: secrets)
    }

    private static func httpRouteReports(of listener: Listener, poolNames: [String], secrets: Secrets) -> [RouteReport]
    {
        var reports: [RouteReport] = []
        reports.reserveCapacity(listener.routeGroups.reduce(0) { $0 + $1.count })
        for route in listener.routeGroups.joined() {
            let target = route.targetSummary(poolNames: poolNames)
            let limit = Self.limitSummary(route.rateLimits, route.clientLimit)
            reports.append(
                RouteReport(match: secrets.redactPath(in: route.match.summary), target: target, limit: limit)
            )
        }
        return reports
    }

    /// Summarizes the limits, such as `100 per 1s by client_ip, 20 at a time by client_ip`; nil if there are none.
    private static func limitSummary(_ rates: [RateLimit], _ clientLimit: ClientConcurrencyLimit?) -> String? {
        let texts: [String?] =
            rates.map(\.summary) + [clientLimit.map { "\($0.maxConnections) at a time by \($0.clientKey.summary)" }]
        return texts.contains { $0 != nil } ? texts.compactMap(\.self).joined(separator: ", ") : nil
    }
}

extension RouteReport {
    fileprivate init(match: String, target: String, limit: String?) {
        self.init()
        (self.matchDescription, self.targetDescription, self.rateLimitDescription) = (match, target, limit)
    }
}

extension RateLimit {
    /// A summary of the rate limit, such as `100 per 1s by client_ip`.
    var summary: String {
        var text: String = "\(self.requestsPerPeriod) per \(self.period.configurationText)"
        if let key = self.bucketKey { text += " by \(key.summary)" }
        if let delay = self.maxDelay { text += " with a delay of up to \(delay.configurationText)" }
        return self.name.map { "\($0): \(text)" } ?? text
    }
}

extension Pool.HashKey {
    /// A summary of the hash key, such as `header x-user`.
    fileprivate var summary: String {
        switch self {
        case .clientIP: "client_ip"
        case .path: "path"
        case .header(let name): "header \(name)"
        case .cookie(let name): "cookie \(name)"
        case .template(let text): text
        }
    }
}

extension Route.Match {
    /// A summary of the match conditions, such as `GET *.example.com/api/ with header x-beta`, or `all` if there are
    /// none.
    var summary: String {
        let path: String =
            switch self.path {
            case nil: ""
            case .exact(let path): path
            case .prefix(let prefix): prefix.hasSuffix("/") ? prefix + "*" : prefix + "/*"
            case .startsWith(let start): start + "*"
            case .regex(let pattern): "~\(pattern)"
            }
        let location = self.hosts.map(\.summary).joined(separator: ", ") + path
        var others = self.headers.map { "header \($0.name)" } + self.cookies.map { "cookie \($0.name)" }
        others += self.query.map { "query \($0.name)" }
        others += self.mapConditions.map { "map \($0.name)" }
        if self.body != nil { others.append("body") }
        if self.clientAddress != nil { others.append("client") }
        let conditions = others.isEmpty ? "" : "by " + others.joined(separator: ", ")
        var states: [String] = self.downPools.map { "\($0) is down" }
        if let file = self.flagFile { states.append("\(file) exists") }
        let state: String = states.isEmpty ? "" : "while " + states.joined(separator: " and ")
        let text = [self.methods.joined(separator: ", "), location, conditions, state].filter { !$0.isEmpty }.joined(
            separator: " "
        )
        return text.isEmpty ? "all" : text
    }
}

extension Route.Host {
    fileprivate var summary: String {
        switch self {
        case .exact(let name): name
        case .wildcard(let suffix): "*.\(suffix)"
        }
    }
}

extension Route {
    func targetSummary(poolNames: [String]) -> String {
        guard self.staticFiles != nil else { return self.target.summary(poolNames: poolNames) }
        return self.target == .respond(Self.notFoundResponse)
            ? "files" : "files, \(self.target.summary(poolNames: poolNames))"
    }
}

extension Route.Target {
    fileprivate func summary(poolNames: [String]) -> String {
        switch self {
        case .pool(let pool): poolNames[pool]
        case .split(let shares, _):
            shares.map { "\($0.poolIndex.map { poolNames[$0] } ?? "fixed response") (\($0.weight))" }.joined(
                separator: ", "
            )
        case .named(let text, _): text
        case .redirect: "redirect"
        case .respond(let response): response.reportsReadiness ? "readiness" : "fixed response"
        }
    }
}

extension TCPListenerRoute {
    func targetSummary(poolNames: [String]) -> String {
        let target: Route.Target = self.weightedTargets.map { .split($0, key: nil) } ?? .pool(self.poolIndex)
        return target.summary(poolNames: poolNames)
    }

    var summary: String {
        var words = self.sniPatterns.map(\.summary) + self.alpnProtocols
        if self.clientAddress != nil { words.append("by client") }
        words += self.downPools.map { "while \($0) is down" }
        return words.isEmpty ? "all" : words.joined(separator: ", ")
    }
}

extension Secrets {
    /// Redacts the summary of a route's conditions, except the methods and hosts that precede its path.
    func redactPath(in summary: String) -> String {
        let start: String.Index = summary.firstIndex { $0 == "/" || $0 == "~" } ?? summary.endIndex
        return summary[..<start] + self.redact(String(summary[start...]))
    }
}
