package import ApusConfiguration

/// A host and path that only one container or Ingress may serve.
struct ExclusiveHostAndPath: Hashable {
    /// The host pattern that the route serves exclusively; nil means every host.
    var host: Route.Host?
    /// The regex that the Host header must match, if any.
    var hostRegex: String?
    /// The path that the route serves exclusively; nil means all paths.
    var path: Route.Path?

    /// Returns the host and path pairs that a route reserves for itself, one per host.
    ///
    /// `originalPathsByRegex` maps a generated path regex back to the path that the user wrote, which is reserved
    /// instead.
    static func reserved(by match: Route.Match, originalPathsByRegex: [String: String] = [:]) -> [Self] {
        var path = match.path
        if case .startsWith(let start) = path { path = .prefix(normalizing: start) }
        if case .regex(let regex) = path, let written = originalPathsByRegex[regex] { path = .prefix(written) }
        return (match.hosts.isEmpty ? [nil] : match.hosts.map(Optional.some)).map { host in
            Self(host: host, hostRegex: match.hostRegex, path: path == .prefix("/") ? nil : path)
        }
    }

    /// The host and path as shown in error messages.
    var displayText: String {
        let host =
            switch self.host {
            case .exact(let name): name
            case .wildcard(let suffix): "*.\(suffix)"
            case nil: hostRegex.map { "every host matching \(DiagnosticFormatter.sanitized($0))" } ?? "every host"
            }
        return switch path {
        case .exact(let path), .prefix(let path), .startsWith(let path), .regex(let path):
            "\(host) with the path \(DiagnosticFormatter.sanitized(path))"
        case nil: host
        }
    }
}

/// The specificity of a route; lower ranks are tried first.
package struct RouteSpecificity: Comparable, Sendable {
    /// The rank of the route's host: 0 for an exact host, then wildcards (longest first), regexes, and routes without a
    /// host.
    private var host: Int32
    /// The rank of the route's path; longer paths have lower values and are tried first.
    private var path: Int32
    /// Breaks ties in favor of routes with more method, header and query conditions; 0 except on Gateway API listeners.
    private var conditionRank: Int32 = 0

    var isForExactHost: Bool { host == 0 }

    package init(host: Route.Host?, hostRegex: String?, path: Route.Path?) {
        self.init(ExclusiveHostAndPath(host: host, hostRegex: hostRegex, path: path == .prefix("/") ? nil : path))
    }

    /// Ranks a route on a static listener by host specificity, then by path length.
    init(_ claim: ExclusiveHostAndPath) {
        host =
            switch claim.host {
            case .exact: 0
            // Longer suffixes rank first. A domain has at most 253 bytes, so the rank stays above the 0 of exact hosts.
            case .wildcard(let suffix): Int32(clamping: 1_000 - suffix.utf8.count)
            case nil: claim.hostRegex == nil ? 1_001 : 1_000
            }
        path =
            switch claim.path {
            // An exact path precedes a prefix of the same length.
            case .exact(let text): Int32(clamping: -2 * text.utf8.count - 1)
            case nil: 0
            case .prefix(let text), .startsWith(let text), .regex(let text): Int32(clamping: -2 * text.utf8.count)
            }
    }

    /// Ranks a Gateway API route: exact paths first, then regexes, then prefixes.
    ///
    /// Method, header and query conditions break ties, in that order. Prefix routes generated for the Gateway itself
    /// come last for their hosts.
    init(_ claim: ExclusiveHostAndPath, dynamicListenerMatch match: Route.Match, of fragment: ConfigurationFragment) {
        self.init(ExclusiveHostAndPath(host: claim.host, path: claim.path))
        switch claim.path {
        case .exact: path = .min
        case .regex: path = .min + 1
        case .prefix, .startsWith, nil: if !fragment.dynamicListeners.isEmpty { path = .max }
        }
        // Pack the counts into one byte each, which suffices because a route has at most 64 conditions of each kind.
        let weight = (match.methods.isEmpty ? 0 : 1 << 16) + match.headers.count << 8 + match.query.count
        conditionRank = Int32(clamping: -weight)
    }

    package static func < (one: Self, other: Self) -> Bool {
        (one.host, one.path, one.conditionRank) < (other.host, other.path, other.conditionRank)
    }
}

extension Route.Match {
    /// The regex that the Host header must match, if any.
    fileprivate var hostRegex: String? {
        for header in headers where header.name == "host" {
            if case .regex(let regex) = header.value { return regex }
        }
        return nil
    }
}
