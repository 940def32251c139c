import ApusConfiguration

// Imports access control.

extension NginxImporter {
    /// The steps that deny unauthorized clients.
    func denySteps(in scope: NginxScope) -> [RoutingStep] {
        var steps: [RoutingStep] = []
        let isDenied = ConditionExpression.not(clientAllowedCondition(in: scope)).simplified(
            ConditionExpression.ListenerInfo()
        )
        if isDenied != .constant(false), !satisfiesAny(in: scope) {
            var route = ImportedRoute.status(403)
            route.origin = accessRules(in: scope).last { $0.name == "deny" }?.origin
            route.settings = responseHeaders(in: scope, status: 403)
            route.settings["error_pages"] = errorPages(in: scope)["error_pages"]
            steps.append(.route(isDenied, route))
        }
        // With `satisfy any`, other addresses are denied if no supported authentication remains.
        let addressSuffices = scope.lastDirective("satisfy")?.firstArgument == "any" && !steps.isEmpty
        if let restriction = unsupportedRestriction(in: scope, addressSuffices: addressSuffices) {
            var route = ImportedRoute.status(403)
            route.origin = restriction.origin
            steps.append(.route(.constant(true), route))
        }
        return steps + (scope.limit.map { limitExceptSteps($0, in: scope) } ?? [])
    }

    private func accessRules(in scope: NginxScope) -> [NginxDirective] {
        scope.enclosingBlocks.last { $0.contains { $0.name == "allow" || $0.name == "deny" } } ?? []
    }

    /// The condition that the `allow` and `deny` rules admit the client IP.
    func clientAllowedCondition(in scope: NginxScope) -> ConditionExpression {
        accessRules(in: scope).reversed().reduce(ConditionExpression.constant(true)) { rest, rule in
            switch rule.name {
            case "allow": .any([Self.clientCondition(rule.firstArgument), rest])
            case "deny": .all([.not(Self.clientCondition(rule.firstArgument)), rest])
            default: rest
            }
        }.simplified(ConditionExpression.ListenerInfo())
    }

    /// An unsupported directive in effect that restricts access by something other than the client IP.
    private func unsupportedRestriction(in scope: NginxScope, addressSuffices: Bool) -> NginxDirective? {
        if case .unusable(let directive, let advice)? = authentication(in: scope) {
            if addressSuffices {
                let advice = "clients from other addresses are denied: \(advice)"
                remarks.add(.changed, directive.text, at: directive.position, advice)
                return nil
            }
            remarks.add(.denied, directive.text, at: directive.position, advice)
            return directive
        }
        let names = Set(scope.enclosingBlocks.joined().map(\.name))
        return names.sorted().lazy.compactMap { name -> NginxDirective? in
            guard let last = scope.lastDirective(name), last.firstArgument != "off",
                case .denied? = NginxDirectiveTable.rule(for: name)?.resolved(for: last.arguments)
            else { return nil }
            return last
        }.first
    }

    /// Translates `limit_except GET { deny all; }`, which restricts all other methods.
    private func limitExceptSteps(_ limit: NginxDirective, in scope: NginxScope) -> [RoutingStep] {
        let others = ConditionExpression.not(limit.methodCondition)
        let rules = (limit.block ?? []).filter { !$0.name.hasPrefix("auth_") }
        return denySteps(in: NginxScope(enclosingBlocks: [rules])).map { step in
            guard case .route(let when, var route) = step else { return step }
            route.settings = responseHeaders(in: scope, status: 403)
            return .route(.all([others, when]), route)
        }
    }

    private static func clientCondition(_ network: String) -> ConditionExpression {
        switch network {
        case "all": .constant(true)
        case "unix:": .condition(.client, [.exact("unix")])
        default: .condition(.client, [.exact(CIDRNotation.normalized(network))])
        }
    }
}

extension NginxDirective {
    /// Matches the methods listed in a `limit_except` directive, where GET implies HEAD.
    var methodCondition: ConditionExpression {
        .condition(.method, (arguments + (arguments.contains("GET") ? ["HEAD"] : [])).map { .exact($0) })
    }
}

/// Helpers for networks in CIDR notation.
enum CIDRNotation {
    /// The length of a network's prefix.
    static func prefixLength(_ text: String) -> Int {
        text.split(separator: "/").dropFirst().first.flatMap { Int($0) } ?? (text.contains(":") ? 128 : 32)
    }

    /// The network with its host bits cleared.
    static func normalized(_ text: String) -> String {
        let parts = text.split(separator: "/")
        let bytes = parts[0].split(separator: ".").compactMap { UInt32($0) }
        guard parts.count == 2, bytes.count == 4, let length = UInt32(parts[1]), length <= 32 else { return text }
        let address = bytes.reduce(0) { $0 << 8 | $1 & 255 }
        let network = length == 0 ? 0 : address & (UInt32.max << (32 - length))
        return [24, 16, 8, 0].map { "\(network >> UInt32($0) & 255)" }.joined(separator: ".") + "/\(length)"
    }
}
