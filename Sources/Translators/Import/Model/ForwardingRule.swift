import Base
import ConfigurationReader

/// A rule that overwrites a forwarding header with the value that Apus sends by default.
///
/// That default holds only for direct clients. Behind a trusted proxy, Apus may pass on the proxy's value, which may be
/// a visitor's, so the rule is written out. Whether a listener trusts proxies is known only at the end of an import.
struct ForwardingRule: Equatable {
    enum Header: String, CaseIterable {
        case addresses = "X-Forwarded-For"
        case realIP = "X-Real-IP"
        case host = "X-Forwarded-Host"
        case port = "X-Forwarded-Port"
        case scheme = "X-Forwarded-Proto"

        init?(name: String) {
            guard let header = Self.allCases.first(where: { $0.rawValue.lowercased() == name.lowercased() }) else {
                return nil
            }
            self = header
        }
    }

    var header: Header
    /// The template of the new value; nil for the header's usual value.
    var value: String?
    /// Whether the rule appends the client's address to the list, instead of replacing the list.
    var appends: Bool = false
    var when: ConditionExpression = .constant(true)
    var origin: ImportedRoute.SourceDirective

    /// Ignores the origin, so that routes with the same rules can be merged.
    static func == (one: Self, other: Self) -> Bool {
        (one.header, one.value, one.appends, one.when) == (other.header, other.value, other.appends, other.when)
    }

    /// The header's usual value, as a proxy that ignores the request's forwarding headers would write it.
    fileprivate func usualValue(on listener: ConditionExpression.ListenerInfo) -> String {
        switch header {
        case .addresses, .realIP: "${client_ip}"
        case .host: "${header:host}"
        case .port: listener.port.map { "\($0)" } ?? (listener.usesTLS ? "443" : "80")
        case .scheme: listener.usesTLS ? "https" : "http"
        }
    }
}

extension ImportedConfig.Listener {
    /// Writes out the routes' forwarding rules if the listener trusts proxies, and otherwise reports when they are needed.
    ///
    /// `readsClientIP`: Whether the imported proxy also took the client's address from a header.
    mutating func applyForwardingRules(readsClientIP: Bool, _ diagnostics: ImportDiagnosticCollector) {
        let info: ConditionExpression.ListenerInfo = ConditionExpression.ListenerInfo(
            usesTLS: settings["tls"] != nil,
            port: address.hasPrefix("unix:") ? nil : address.split(separator: ":").last.flatMap { Int($0) }
        )
        for index in routes.indices where routes[index].isProxied {
            // A rule that replaces the list makes one that appends to it irrelevant.
            let rules: [ForwardingRule] = routes[index].forwardingRules.filter { readsClientIP || !$0.appends }
            for var rule in rules.filter({ !$0.appends }) + rules.filter(\.appends) {
                rule.when = rule.when.simplified(for: info)
                guard rule.when != .constant(false), !routes[index].editsRequestHeader(rule.header.rawValue) else {
                    continue
                }
                if settings["trusted_proxies"] != nil {
                    apply(rule, toRouteAt: index, on: info, readsClientIP: readsClientIP, diagnostics)
                } else if rule.header == .addresses, !rule.appends, rule.when == .constant(true) {
                    let advice: String =
                        "if you add trusted_proxies, also set this header in request_headers, or backends get a visitor's value"
                    diagnostics.add(.mayBreak, rule.origin, advice)
                }
            }
        }
    }

    private mutating func apply(
        _ rule: ForwardingRule,
        toRouteAt index: Int,
        on info: ConditionExpression.ListenerInfo,
        readsClientIP: Bool,
        _ diagnostics: ImportDiagnosticCollector
    ) {
        if rule.header == .addresses || rule.header == .realIP, !readsClientIP {
            let advice: String =
                "clients in private networks can choose the address that backends get: narrow trusted_proxies to your proxies"
            diagnostics.add(.unprotected, rule.origin, advice)
        }
        guard rule.header != .realIP || trustedHeaders.contains("x-real-ip") else { return }
        guard rule.when == .constant(true) else {
            if rule.header == .host || rule.header == .port, trustedHeaders == ["x-forwarded-for"] { return }
            let advice: String =
                "backends get this header as a trusted proxy sends it: set or remove it in request_headers"
            diagnostics.add(.unprotected, rule.origin, advice)
            return
        }
        if rule.appends {
            diagnostics.add(.changed, rule.origin, "X-Forwarded-For gets only the client IP, not the list of proxies")
        }
        routes[index].settings[["request_headers", "set", rule.header.rawValue]] = .text(
            rule.value ?? rule.usualValue(on: info)
        )
    }
}

extension ImportedRoute {
    /// Whether the route sets or removes a request header.
    fileprivate func editsRequestHeader(_ name: String) -> Bool {
        let set: [String] = settings["request_headers.set"]?.settings.entries.map(\.key) ?? []
        let removed: [String] = settings["request_headers.remove"]?.allStrings ?? []
        return (set + removed).contains { $0.lowercased() == name.lowercased() }
    }
}
