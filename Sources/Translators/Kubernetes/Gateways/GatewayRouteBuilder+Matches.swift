import ApusConfiguration
import ConfigurationReader

/// Translates the `matches` of a Gateway API route rule.
extension GatewayRouteBuilder {
    /// Translates a Gateway API match into a route's `match` settings, excluding hostnames.
    func matchSettings(of spec: RouteSpec.Match) throws(GatewayError) -> Settings {
        var match = Settings()
        if case .call(let call) = spec.method {
            try addGRPCPath(of: call, to: &match)
        } else {
            let type = spec.path?.type ?? "PathPrefix"
            let keys = ["Exact": "path", "PathPrefix": "path_prefix", "RegularExpression": "path_regex"]
            guard let key = keys[type] else { throw Self.unsupportedMatchType(type) }
            match[key] = .text(spec.path?.value ?? "/")
        }
        if case .http(let name) = spec.method { match["methods"] = .text(name) }
        for (key, comparisons) in [("headers", spec.headers), ("query", spec.queryParams)] {
            for comparison in comparisons ?? [] {
                let name = key == "headers" ? comparison.name?.lowercased() ?? "" : comparison.name ?? ""
                // If a header or query parameter is matched more than once, only the first condition applies.
                guard match[[key, name]] == nil else { continue }
                let test = try Self.isRegexMatchType(comparison.type) ? "regex" : "exact"
                match[[key, name, test]] = .text(comparison.value ?? "")
            }
        }
        return match
    }

    /// Translates a gRPC method match into a match on the path `/SERVICE/METHOD`.
    private func addGRPCPath(of call: RouteSpec.GRPCMethod, to match: inout Settings) throws(GatewayError) {
        if try Self.isRegexMatchType(call.type) {
            match["path_regex"] = "/(?:\(call.service ?? "[^/]+"))/(?:\(call.method ?? "[^/]+"))"
        } else if let service = call.service {
            match[call.method == nil ? "path_prefix" : "path"] = "/\(service)\(call.method.map { "/\($0)" } ?? "")"
        } else {
            let regex = "/[^/]+/\(call.method.map(RegexEscaper.escaped) ?? "[^/]+")"
            match["path_regex"] = .text(regex)
            // Routes are ordered by their original path. The placeholder `*` sorts this method-only gRPC match after
            // rules that name a service and before catch-all rules.
            originalPathsByRegex[regex] = "*"
        }
    }

    private static func isRegexMatchType(_ type: String?) throws(GatewayError) -> Bool {
        guard let type, type != "Exact" else { return false }
        guard type == "RegularExpression" else { throw unsupportedMatchType(type) }
        return true
    }

    private static func unsupportedMatchType(_ type: String) -> GatewayError {
        .unsupported("unsupported match type \(type)")
    }
}
