import Base
import Import

/// The non-canary Ingresses that share a host, and their combined settings.
struct IngressesSharingHostname: Sendable {
    /// Records that an Ingress uses the hostname, in a rule or as an alias.
    struct HostnameClaim: Comparable {
        let served: ManagedIngress
        /// Whether the Ingress uses the hostname through an annotation instead of one of its rules.
        let isAlias: Bool
        let hasTLS: Bool
        let hostHasCatchAllPath: Bool
        /// Whether the Ingress serves only ACME challenges on the host.
        let isSolver: Bool

        init(_ host: String, by served: ManagedIngress, isAlias: Bool) {
            (self.served, self.isAlias, hasTLS) = (served, isAlias, served.tlsEntry(for: host) != nil)
            isSolver = !isAlias && served.onlySolvesChallenges(on: host)
            hostHasCatchAllPath = served.paths.contains {
                $0.host == (isAlias ? served.hosts[0] : host) && $0.isCatchAll
            }
        }

        /// Orders Ingresses that name the host in a rule before those that use it as an alias, regardless of age.
        static func < (one: Self, other: Self) -> Bool {
            one.isAlias == other.isAlias ? one.served.isOlder(than: other.served) : other.isAlias
        }
    }

    /// The settings that apply to a whole hostname, combined from all Ingresses that use it.
    struct CombinedSettings: Equatable {
        /// The highest-precedence Ingress that is allowed to use the host, if any.
        var winningClaim: HostnameClaim?
        /// The namespace whose Ingresses control the settings of the whole hostname, such as TLS.
        var ownerNamespace: String?
        /// Whether the owner has no Ingress for the hostname, and only holds a reservation.
        var isVacant: Bool = false
        /// The oldest Ingress with a `tls` entry for the hostname, within the namespace that owns the hostname.
        var tlsIngress: ManagedIngress?
        /// The oldest Ingress in the namespace that owns the hostname whose host-wide access restriction Apus cannot
        /// enforce.
        var ingressDisablingHost: ManagedIngress?
        /// The redirects of the oldest Ingress that has any for the whole host, within the namespace that owns it.
        var redirects: [NginxSnippetTranslator.Redirect] = []
        /// The oldest Ingress with a `defaultBackend` in the namespace that owns the hostname.
        var defaultBackendIngress: ManagedIngress?
        /// The oldest Ingress that verifies client certificates, within the namespace that owns the hostname.
        var clientAuthIngress: ManagedIngress?
        /// Whether an Ingress in the namespace that owns the hostname has `auth-tls-secret`.
        var hasClientCAs = false
        /// The oldest Ingress with `ssl-passthrough` in the namespace that owns the hostname.
        var passthroughIngress: ManagedIngress?
        /// The namespaces whose Ingresses turn the host's paths into regexes.
        var namespacesUsingRegexPaths: Set<String> = []
        /// The namespace of the oldest Ingress with a catch-all path.
        var catchAllPathNamespace: String?

        /// The host-wide settings that affect one Ingress.
        ///
        /// Other state is omitted, so that a change causes few Ingresses to be translated again.
        func hostInfo(for served: ManagedIngress, hasTLS: Bool) -> IngressSharedHostnameSettings {
            IngressSharedHostnameSettings(
                isOldestIngressOnHost: winningClaim?.served.namespacedName == served.namespacedName,
                tlsOwnerNamespace: hasTLS && ownerNamespace != served.namespace ? ownerNamespace : nil,
                hostHasTLS: tlsIngress != nil,
                ingressProvidesCertificate: tlsIngress?.namespacedName == served.namespacedName,
                ingressThatDisablesHost: ingressDisablingHost?.namespacedName,
                redirects: redirects,
                hostHasDefaultBackend: defaultBackendIngress != nil,
                ingressProvidesDefaultBackend: defaultBackendIngress?.namespacedName == served.namespacedName,
                clientAuth: clientAuthIngress?.clientAuth,
                ingressConfiguringClientAuth: clientAuthIngress?.namespacedName,
                hasClientCAs: hasClientCAs || served.hasClientCAs,
                tlsPassthroughIngressKey: passthroughIngress?.namespacedName,
                hostUsesRegexPaths: !namespacesUsingRegexPaths.isEmpty,
                namespaceUsesRegexPaths: namespacesUsingRegexPaths.contains(served.namespace),
                hostHasCatchAllPath: catchAllPathNamespace != nil,
                allowsAppRootRedirect: ownerNamespace == served.namespace
                    || (catchAllPathNamespace ?? defaultBackendIngress?.namespace ?? served.namespace)
                        == served.namespace
            )
        }
    }

    /// The Ingresses that use this hostname, highest precedence first.
    private(set) var claims: [HostnameClaim] = []
    /// The combined settings of all Ingresses on this hostname, as last computed.
    private(set) var combinedSettings = CombinedSettings()

    mutating func insert(_ claim: HostnameClaim) { claims.insert(claim, at: claims.partitionPoint { claim < $0 }) }

    /// Removes the record that an Ingress uses this hostname; the record must exist.
    mutating func remove(_ claim: HostnameClaim) { claims.remove(at: claims.partitionPoint { claim <= $0 }) }

    /// Recomputes the combined settings of the Ingresses on this hostname.
    ///
    /// `exclusiveOwner` restricts the hostname to one namespace. Without it, the first claim's namespace owns the hostname
    /// and others may add paths.
    mutating func recomputeCombinedSettings(exclusiveOwner: ExclusiveHostOwner?) {
        var summary = CombinedSettings()
        (summary.ownerNamespace, summary.isVacant) = (exclusiveOwner?.namespace, exclusiveOwner?.hasIngress == false)
        for claim in claims {
            guard !claim.isAlias || summary.winningClaim == nil else { break }
            let served = claim.served
            summary.ownerNamespace = summary.ownerNamespace ?? served.namespace
            if summary.ownerNamespace == served.namespace {
                // A solver leaves the rest of the host to an alias or a wildcard.
                if exclusiveOwner == nil || !claim.isSolver { summary.winningClaim = summary.winningClaim ?? claim }
                if claim.hasTLS { summary.tlsIngress = summary.tlsIngress ?? served }
                if served.hasUnsupportedHostAccessRule {
                    summary.ingressDisablingHost = summary.ingressDisablingHost ?? served
                }
                if summary.redirects.isEmpty { summary.redirects = served.hostRedirects }
                if served.clientAuth != nil { summary.clientAuthIngress = summary.clientAuthIngress ?? served }
                if served.hasClientCAs { summary.hasClientCAs = true }
                if served.passesTLSThrough { summary.passthroughIngress = summary.passthroughIngress ?? served }
                if served.hasDefaultBackend { summary.defaultBackendIngress = summary.defaultBackendIngress ?? served }
            } else if exclusiveOwner != nil {
                continue
            }
            if served.enablesRegexPaths { summary.namespacesUsingRegexPaths.insert(served.namespace) }
            if claim.hostHasCatchAllPath {
                summary.catchAllPathNamespace = summary.catchAllPathNamespace ?? served.namespace
            }
        }
        self.combinedSettings = summary
    }
}

/// The only namespace that may use a host.
struct ExclusiveHostOwner: Sendable {
    var namespace: String
    /// Whether the namespace has an Ingress for the host, rather than only a reservation.
    var hasIngress: Bool
}

/// The settings that one Ingress inherits from sharing a hostname with other Ingresses.
struct IngressSharedHostnameSettings: Equatable, Sendable {
    /// Whether this Ingress is the oldest on the host.
    var isOldestIngressOnHost: Bool
    /// The namespace that first used the hostname, if its TLS settings take precedence over this Ingress's `tls`.
    var tlsOwnerNamespace: String?
    /// Whether any Ingress configures `tls` for the host.
    var hostHasTLS: Bool
    /// Whether this Ingress provides the certificate for the host.
    var ingressProvidesCertificate: Bool
    /// The `namespace/name` of an Ingress whose unsupported host-wide access restriction disables the host.
    var ingressThatDisablesHost: String?
    /// The redirects that a `server-snippet` applies to every path of the host.
    var redirects: [NginxSnippetTranslator.Redirect]
    /// Whether any Ingress on the host has a `defaultBackend`.
    var hostHasDefaultBackend: Bool
    /// Whether the host uses the `defaultBackend` of this Ingress.
    var ingressProvidesDefaultBackend: Bool
    /// The client certificate verification settings for the hostname, if any.
    var clientAuth: IngressClientCertificateAuth?
    /// The `namespace/name` of the Ingress that configures client certificate verification for the hostname.
    var ingressConfiguringClientAuth: String?
    /// Whether the hostname has an `auth-tls-secret` annotation.
    ///
    /// Its backends then trust `ssl-client-*` headers, so Apus must overwrite them even if client verification is off.
    var hasClientCAs: Bool
    /// The `namespace/name` of the Ingress that enables TLS passthrough for this hostname, if any.
    var tlsPassthroughIngressKey: String?
    /// Whether any Ingress on the host enables regex paths.
    var hostUsesRegexPaths: Bool
    /// Whether an Ingress on the host in the same namespace enables regex paths.
    var namespaceUsesRegexPaths: Bool
    /// Whether the host has a catch-all path.
    var hostHasCatchAllPath: Bool
    /// Whether `app-root` applies: this Ingress's namespace owns the host, or no other namespace serves `/`.
    var allowsAppRootRedirect: Bool
}
