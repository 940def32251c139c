import ConfigurationReader

// Imports access control.

extension NginxImporter {
    /// Returns the routing steps that deny the requests which the nginx access rules in this scope do not allow.
    func denySteps(in scope: NginxScope) -> [RoutingTreeNode] {
        var steps: [RoutingTreeNode] = []
        let isDenied = ConditionExpression.not(clientAllowedCondition(in: scope)).simplified(
            for: ConditionExpression.ListenerInfo()
        )
        if isDenied != .constant(false), !allowsAddressOrCredentials(in: scope) {
            var route = ImportedRoute.responding(withStatus: 403)
            route.origin = scope.addressRules.last { $0.name == "deny" }?.origin
            route.settings = commonRouteSettings(in: scope, status: 403)
            addErrorPages(to: &route.settings, in: scope, status: 403)
            steps.append(.route(isDenied, route))
            if let limit = scope.limitExceptDirective, limit.descendants.contains(where: { $0.name == "allow" }) {
                reportBehaviorDifference(limit, "in Apus, the deny rules outside this block apply to all methods")
            }
        }
        // With `satisfy any`, an allowed IP address is enough. If the authentication method cannot be imported, deny
        // only clients from other addresses.
        let allowedAddressSuffices = scope.satisfiesAny && !steps.isEmpty
        if let restriction = unsupportedAccessDirective(in: scope, allowedAddressSuffices: allowedAddressSuffices) {
            var route = ImportedRoute.responding(withStatus: 403)
            route.origin = restriction.origin
            steps.append(.route(.constant(true), route))
        }
        return steps + (scope.limitExceptDirective.map { limitExceptSteps($0, in: scope) } ?? [])
    }

    /// Whether nginx may deny an internal redirect to `path` although `scope` allowed the request.
    func isProtected(_ path: String, from scope: NginxScope) -> Bool {
        let target: NginxScope = scope.scope(for: path)
        let staysInLocation: Bool = scope.location(for: path).map(scope.isDirectlyInside) == true
        return !staysInLocation && hasAccessRules(in: target, missingFrom: scope)
            || scope.conditionsSkippedByRedirect(to: path).contains(where: \.isAccessCondition)
    }

    /// Whether nginx lets every client read `path`.
    func isPublic(_ path: String, in scope: NginxScope) -> Bool {
        let target: NginxScope = scope.scope(for: path)
        return !hasAccessRules(in: target, missingFrom: NginxScope(enclosingBlocks: []))
            && !(scope.serverScope.allDirectives("if") + target.allDirectives("if")).contains {
                $0.isAccessCondition && !$0.testsCurrentPath
            }
    }

    /// Whether `scope` may deny a GET request that `other` allows.
    func hasAccessRules(in scope: NginxScope, missingFrom other: NginxScope) -> Bool {
        let allowed: ConditionExpression = clientAllowedCondition(in: scope)
        let hasSameAddressRules: Bool = allowed == clientAllowedCondition(in: other)
        if allowed != .constant(true), !hasSameAddressRules { return true }
        if scope.requiresCredentials(otherThanThoseOf: other) { return true }
        if allowed != .constant(true) || scope.requiresCredentials, other.satisfiesAny,
            !scope.satisfiesAny || !hasSameAddressRules || other.requiresCredentials(otherThanThoseOf: scope)
        {
            return true
        }
        if let limit = scope.limitExceptDirective, !limit.arguments.contains("GET"), limit != other.limitExceptDirective
        {
            return true
        }
        return untranslatableAccessDirective(in: scope).map { $0 != other.lastDirective($0.name) } ?? false
    }

    /// The condition that the `allow` and `deny` rules admit the client IP.
    func clientAllowedCondition(in scope: NginxScope) -> ConditionExpression {
        let rules: [NginxDirective] = scope.addressRules
        // With `satisfy any`, only a matching `allow` rule exempts a client from authentication.
        let allowsOthers: Bool = rules.isEmpty || !scope.satisfiesAny || !scope.requiresCredentials
        return rules.reversed().reduce(ConditionExpression.constant(allowsOthers)) { rest, rule in
            let matches: ConditionExpression = Self.clientAddressCondition(network: rule.firstArgument)
            return rule.name == "allow" ? .any([matches, rest]) : .all([.not(matches), rest])
        }.simplified(for: ConditionExpression.ListenerInfo())
    }

    /// An unsupported directive in effect that restricts access by something other than the client IP.
    private func unsupportedAccessDirective(in scope: NginxScope, allowedAddressSuffices: Bool) -> NginxDirective? {
        if case .unusable(let directive, let advice)? = authentication(in: scope) {
            if allowedAddressSuffices {
                let advice = "clients outside the allowed addresses are denied: \(advice)"
                diagnostics.add(.changed, directive.text, at: directive.position, advice)
                return nil
            }
            diagnostics.add(.denied, directive.text, at: directive.position, advice)
            return directive
        }
        guard let directive = untranslatableAccessDirective(in: scope) else { return nil }
        _ = reportUnsupportedDirectives([directive])
        return directive
    }

    /// An access control directive in effect that has no equivalent in Apus, whatever its arguments.
    func untranslatableAccessDirective(in scope: NginxScope) -> NginxDirective? {
        for name in scope.restrictionNames.sorted() {
            guard let last = scope.peek(name).last, last.firstArgument != "off", last.isUnsupportedRestriction else {
                continue
            }
            return last
        }
        return nil
    }

    /// Translates `limit_except GET { deny all; }`, which restricts all other methods.
    private func limitExceptSteps(_ limit: NginxDirective, in scope: NginxScope) -> [RoutingTreeNode] {
        let others = ConditionExpression.not(limit.methodCondition)
        let rules = (limit.block ?? []).filter { !$0.name.hasPrefix("auth_") }
        return denySteps(in: NginxScope(enclosingBlocks: [rules])).map { step in
            guard case .route(let when, var route) = step else { return step }
            route.settings = commonRouteSettings(in: scope, status: 403)
            return .route(.all([others, when]), route)
        }
    }

    private static func clientAddressCondition(network: String) -> ConditionExpression {
        switch network {
        case "all": .constant(true)
        case "unix:": .condition(.client, [.exact("unix")])
        default: .condition(.client, [.exact(CIDRNotation.clearingHostBits(network))])
        }
    }
}

extension NginxScope {
    /// Whether `satisfy any` is in effect.
    var satisfiesAny: Bool { lastDirective("satisfy")?.firstArgument == "any" }

    var requiresCredentials: Bool { ["auth_basic", "auth_request", "auth_jwt"].contains { isOn($0) } }

    /// Whether this scope checks credentials against users, a service or keys that `other` does not use.
    func requiresCredentials(otherThanThoseOf other: Self) -> Bool {
        let sourcesByMethod: [String: [String]] = [
            "auth_basic": ["auth_basic_user_file"], "auth_request": ["auth_request"],
            "auth_jwt": ["auth_jwt_key_file", "auth_jwt_key_request"],
        ]
        return sourcesByMethod.contains { method, sources in
            isOn(method)
                && (!other.isOn(method)
                    || sources.contains { lastDirective($0)?.arguments != other.lastDirective($0)?.arguments })
        }
    }
}

extension NginxDirective {
    var isUnsupportedRestriction: Bool {
        if case .denied? = NginxDirectiveTable.rule(for: name)?.resolved(forArguments: arguments) {
            true
        } else {
            false
        }
    }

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
    static func clearingHostBits(_ text: String) -> String {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        let octets = parts[0].split(separator: ".", omittingEmptySubsequences: false)
        let bytes = octets.compactMap { UInt32($0) }.filter { $0 <= 255 }
        // Leave an invalid address as it is, so that validation rejects it.
        guard bytes.count == octets.count else { return text }
        guard parts.count == 2, bytes.count == 4, let length = UInt32(parts[1]), length <= 32 else { return text }
        let address = bytes.reduce(0) { $0 << 8 | $1 & 255 }
        let network = length == 0 ? 0 : address & (UInt32.max << (32 - length))
        return [24, 16, 8, 0].map { "\(network >> UInt32($0) & 255)" }.joined(separator: ".") + "/\(length)"
    }
}
