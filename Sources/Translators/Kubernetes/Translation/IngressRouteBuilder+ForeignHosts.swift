import ApusConfiguration
import ConfigurationReader

/// Handles the rules for hosts that another namespace owns.
extension IngressRouteBuilder {
    /// Keeps a solver from reading or changing the sessions of the host's visitors, and from serving them scripts.
    private static let solverIsolation: Setting = [
        "request_headers": ["remove": ["cookie", "authorization"]],
        "response_headers": [
            "set": ["content-type": "text/plain", "content-security-policy": "sandbox"], "remove": ["set-cookie"],
        ],
    ]

    private var admitsSolvers: Bool { sourceSettings.hostExclusivity == .exceptSolvers }

    /// Reports each host on which the Ingress's rules are rejected.
    func reportForeignHosts() {
        for (host, owner) in translationInputs.ownersByDeniedHost.sorted(by: { $0.key < $1.key })
        where !(admitsSolvers && managedIngress.onlySolvesChallenges(on: host)) {
            let what: String = host.isEmpty ? "the rules without a host belong" : "\(host) belongs"
            let reason: String =
                owner.hasIngress
                ? ", whose Ingress claimed it first; use another host"
                : " for \(HostOwnerTable.holdSeconds / 60) minutes after its last Ingress; recreate this Ingress to take over"
            annotations.reportForeignHost(
                "\(what) to the namespace \(owner.namespace)\(reason), "
                    + "or set kubernetes.exclusive_hosts: false to let namespaces share hosts"
            )
        }
    }

    /// The routes for ACME HTTP-01 challenges on foreign hosts, whose paths are literal whatever the annotations say.
    func solverRoutes(access: IngressAccessRules) -> [PlainAndTLSRoutes] {
        managedIngress.paths.flatMap { path -> [PlainAndTLSRoutes] in
            guard admitsSolvers, path.isSolverPath, translationInputs.ownersByDeniedHost[path.host] != nil else {
                return []
            }
            var match: Settings = Self.matchConditions(forHost: path.host)
            match[path.kind == .exact ? "path" : "path_prefix"] = .text(path.text)
            let targets: [Setting] = annotations.routesAreDisabled ? [Self.unavailableResponse] : routeTargets(of: path)
            let routes: [Settings] = targets.map { target in
                var route: Settings = Self.makeRoute(match: match, settings: target)
                if route["respond"] == nil { route.addMissingEntries(from: Self.solverIsolation.settings) }
                return route
            }
            return access.accessControlledRoutes(for: routes, match: match, isACMEChallenge: true).map { ($0, $0) }
        }
    }
}

extension ManagedIngress.Path {
    /// Whether this is the directory of ACME HTTP-01 challenges or a token in it (RFC 8555, section 8.3).
    var isSolverPath: Bool {
        guard text.hasPrefix(IngressRouteBuilder.acmeChallengePath) else { return false }
        let rest: Substring = text.dropFirst(IngressRouteBuilder.acmeChallengePath.count)
        return rest.isEmpty
            || rest.first == "/"
                && rest.dropFirst().allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_".contains($0)) }
    }
}

extension ManagedIngress {
    /// Whether the Ingress serves nothing but ACME challenges on a host, as those of cert-manager do.
    func onlySolvesChallenges(on host: String) -> Bool {
        !hasDefaultBackend && paths.contains { $0.host == host }
            && paths.allSatisfy { $0.host != host || $0.isSolverPath }
    }
}
