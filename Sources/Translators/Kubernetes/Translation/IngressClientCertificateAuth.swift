import ApusConfiguration
import ConfigurationReader
import Import

/// The `auth-tls-*` annotations of an Ingress, which apply to all paths of its hosts.
struct IngressClientCertificateAuth: Equatable, Sendable {
    /// The `namespace/name` of the Secret with the CAs that verify client certificates.
    let caSecretName: String
    let verifyDepth: Int
    /// Whether Apus can enforce these annotations.
    ///
    /// It cannot with `optional_no_ca` or a Secret in another namespace.
    let isEnforceable: Bool
    private let requiresCertificate: Bool
    private let subjectRegex: String?
    private let errorPageURL: String?
    private let forwardsCertificate: Bool

    private static let sslClientHeaderNames = ["verify", "subject-dn", "issuer-dn", "cert"].map { "ssl-client-\($0)" }

    /// The name of the client certificate policy, made of the CA Secret's name and the verification depth.
    var policyName: String { "secret \(caSecretName) (depth \(verifyDepth))" }

    /// Returns nil if the Ingress does not verify client certificates.
    init?(_ annotations: IngressAnnotations, namespace: String) {
        let mode = annotations["auth-tls-verify-client"]
        guard let name = annotations["auth-tls-secret"], mode != "off" else { return nil }
        caSecretName = name.contains("/") ? name : "\(namespace)/\(name)"
        verifyDepth = annotations.integer(forAnnotation: "auth-tls-verify-depth", in: 0...100) ?? 1
        isEnforceable = mode != "optional_no_ca" && caSecretName.hasPrefix(namespace + "/")
        requiresCertificate = mode != "optional"
        subjectRegex = annotations["auth-tls-match-cn"]
        errorPageURL = annotations.parseAnnotation("auth-tls-error-page", expecting: "an absolute URL") {
            $0.contains("://") ? $0 : nil
        }
        forwardsCertificate = annotations.bool(forAnnotation: "auth-tls-pass-certificate-to-upstream") == true
    }

    /// Restricts the routes of one path to verified clients, and appends routes that reject all others.
    func requiringClientCertificate(
        _ routes: [IngressRouteBuilder.PlainAndTLSRoutes],
        match: Settings,
        isACMEChallenge: Bool
    )
        -> [IngressRouteBuilder.PlainAndTLSRoutes]
    {
        let policy: (ClientCertificateVariable, Setting) = (.policy, ["exact": .text(policyName)])
        var conditions: [(ClientCertificateVariable, Setting)] = [policy, (.verification, "SUCCESS")]
        if let subjectRegex { conditions.append((.subject, ["regex": ".*?(?:\(subjectRegex)).*"])) }
        let allowsAnonymous = !requiresCertificate && subjectRegex == nil
        let allowsPlaintext = isACMEChallenge || allowsAnonymous
        var result = routes.map { plain, secure -> IngressRouteBuilder.PlainAndTLSRoutes in
            (
                allowsPlaintext ? plain.map(Self.addingUnverifiedClientHeaders) : nil,
                secure.map { Self.addingMatchConditions(conditions, to: addingClientCertificateHeaders($0)) }
            )
        }
        for route in routes.compactMap(\.secure) where allowsAnonymous {
            result.append(
                (
                    nil,
                    Self.addingMatchConditions(
                        [policy, (.verification, "NONE")],
                        to: Self.addingUnverifiedClientHeaders(route)
                    )
                )
            )
        }
        let forbidden = IngressRouteBuilder.makeRoute(match: match, settings: ["respond": ["status": 403]])
        if routes.contains(where: { $0.secure?["forward_auth"] != nil }) {
            // Reject requests that already carry an `ssl-client-*` header. It would be forwarded to the auth service,
            // which might trust the spoofed value.
            for name in Self.sslClientHeaderNames {
                var route = forbidden
                route[["match", "headers", name, "present"]] = "true"
                result.insert((route, route), at: 0)
            }
        }
        if !allowsPlaintext { result.append((forbidden, nil)) }
        if requiresCertificate {
            let redirect = errorPageURL.flatMap {
                NginxSnippetTranslator.redirectAction(to: $0, status: 302, hasCaptureGroups: false)
            }
            let rejection: Setting = ["respond": ["status": 400, "body": "A client certificate is required.\n"]]
            let route = IngressRouteBuilder.makeRoute(
                match: match,
                settings: redirect.map(Setting.mapping) ?? rejection
            )
            result.append((nil, Self.addingMatchConditions([policy, (.verification, "NONE")], to: route)))
        }
        if subjectRegex != nil { result.append((nil, Self.addingMatchConditions([policy], to: forbidden))) }
        // Any remaining request came on a TLS connection negotiated for another host; 421 tells the client to
        // reconnect.
        result.append((nil, IngressRouteBuilder.makeRoute(match: match, settings: ["respond": ["status": 421]])))
        return result
    }

    private static func addingMatchConditions(_ conditions: [(ClientCertificateVariable, Setting)], to route: Settings)
        -> Settings
    {
        var route = route
        for (header, value) in conditions { route[["match", "headers", header.rawValue]] = value }
        return route
    }

    /// Makes a proxy route tell the backend that the client has no verified certificate.
    static func addingUnverifiedClientHeaders(_ route: Settings) -> Settings {
        replacingHeaders(of: route, with: ["ssl-client-verify": "NONE"])
    }

    /// Adds request headers to a route that describe the verified client certificate to the backend.
    private func addingClientCertificateHeaders(_ route: Settings) -> Settings {
        var sources: [String: ClientCertificateVariable] = [
            "ssl-client-verify": .verification, "ssl-client-subject-dn": .subject, "ssl-client-issuer-dn": .issuer,
        ]
        if forwardsCertificate { sources["ssl-client-cert"] = .certificate }
        return Self.replacingHeaders(of: route, with: sources.mapValues { "${header:\($0.rawValue)}" })
    }

    /// Sets the given `ssl-client-*` request headers on a proxy route, and removes all others.
    private static func replacingHeaders(of route: Settings, with values: [String: String]) -> Settings {
        guard route["request_headers"] != nil else { return route }
        var route = route
        for name in sslClientHeaderNames {
            if let value = values[name] {
                route[["request_headers", "set", name]] = .text(value)
            } else {
                route.append([.text(name)], to: ["request_headers", "remove"])
            }
        }
        return route
    }
}
