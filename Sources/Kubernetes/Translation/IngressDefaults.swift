import ApusConfiguration
import Base
import Import

/// The defaults for all Ingresses from the ingress-nginx ConfigMap.
struct IngressDefaults: Equatable, Sendable {
    /// ConfigMap keys that provide the default for the annotation of the same name.
    private static let annotationDefaultKeys: Set<String> = [
        "proxy-body-size", "proxy-connect-timeout", "proxy-read-timeout", "proxy-send-timeout",
        "proxy-request-buffering",
        "proxy-next-upstream", "proxy-next-upstream-tries", "ssl-redirect", "force-ssl-redirect", "load-balance",
        "whitelist-source-range", "denylist-source-range", "service-upstream",
    ]
    /// ConfigMap keys that apply to every Ingress and have no matching annotation.
    private static let globalKeys: Set<String> = [
        "hsts", "hsts-max-age", "hsts-include-subdomains", "hsts-preload", "http-redirect-code", "hide-headers",
        "use-gzip", "global-auth-url", "global-auth-signin", "global-auth-response-headers", "block-cidrs",
    ]
    /// ConfigMap keys that configure trusted downstream proxies.
    private static let trustedProxyKeys: Set<String> = [
        "use-forwarded-headers", "enable-real-ip", "use-proxy-protocol", "proxy-real-ip-cidr",
    ]
    /// ConfigMap keys that Apus ignores without a warning.
    private static let ignoredKeys: Set<String> = [
        "allow-snippet-annotations", "annotations-risk-level", "strict-validate-path-type",
        "compute-full-forwarded-for",
        "server-tokens", "proxy-buffer-size", "proxy-buffers-number", "proxy-buffering", "client-body-buffer-size",
        "enable-underscores-in-headers", "worker-processes",
    ]
    /// Access restrictions that Apus cannot apply.
    private static let unsupportedAccessKeys: Set<String> = [
        "enable-modsecurity", "block-user-agents", "block-referers", "global-auth-snippet",
    ]
    /// The equivalent apus.yaml setting for each ConfigMap key, suggested in warnings.
    private static let equivalentSettings = [
        "ssl-protocols": "tls.minimum_version of the listener", "ssl-ciphers": "tls.ciphers of the listener",
        "keep-alive": "timeouts.idle of the listener", "use-http2": "http2 of the listener",
        "large-client-header-buffers": "limits.header_size of the listener", "log-format-upstream": "log.access.format",
        "disable-access-log": "log.access", "error-log-level": "log.level", "enable-opentelemetry": "traces",
    ]

    /// The ConfigMap entries that affect the translation of an Ingress.
    private(set) var values: [String: String] = [:]
    /// A ConfigMap key that restricts access to all Ingresses and that Apus cannot apply, if any.
    private(set) var unsupportedAccessKey: String?

    init() {}

    init(_ data: [String: String]) {
        values = data.filter { Self.annotationDefaultKeys.contains($0.key) || Self.globalKeys.contains($0.key) }
            .mapValues(\.trimmed).filter { !$0.value.isEmpty }
        unsupportedAccessKey = data.keys.sorted().first { Self.isAccessRestriction($0, data[$0] ?? "") }
    }

    private static func isAccessRestriction(_ key: String, _ value: String) -> Bool {
        guard !value.trimmed.isEmpty, IngressAnnotations.bool(value) != false else { return false }
        return key.hasSuffix("-snippet") && !unsupportedAccessKeys.contains(key)
            ? NginxFragment.translateSnippet(value)?.restrictsAccess ?? true : unsupportedAccessKeys.contains(key)
    }

    /// The listener settings from a ConfigMap, with its errors and warnings.
    static func fragment(of map: ConfigMap, listeners: [String]) -> (
        part: ConfigurationFragment, faults: [FragmentError]
    ) {
        let (data, origin) = (map.data ?? [:], "configmap \(map.metadata.namespacedName)")
        let reader = IngressAnnotations([:], of: origin, configMapDefaults: data)
        for key in data.keys.sorted()
        where ![annotationDefaultKeys, globalKeys, trustedProxyKeys, ignoredKeys].contains(where: { $0.contains(key) })
        {
            if isAccessRestriction(key, data[key] ?? "") {
                reader.failClosed(key, "is an unsupported access restriction; remove the key from the ConfigMap")
            } else {
                reader.warn(key, "has no effect" + (equivalentSettings[key].map { "; set \($0) in apus.yaml" } ?? ""))
            }
        }
        let named = reader.list("proxy-real-ip-cidr")
        let proxies = Setting.list((named.isEmpty ? ["0.0.0.0/0", "::/0"] : named).map(Setting.text))
        var proxySettings = Settings()
        if reader.bool("use-proxy-protocol") == true { proxySettings["accept_proxy"] = proxies }
        if reader.bool("use-forwarded-headers") == true || reader.bool("enable-real-ip") == true {
            proxySettings["trusted_proxies"] = proxies
        }
        var settings = Settings()
        if !proxySettings.isEmpty { for name in listeners { settings[["listeners", name]] = .mapping(proxySettings) } }
        var fragment = ConfigurationFragment(origin: origin, creationTime: 0, settings: settings)
        (fragment.source, fragment.isOperatorOwned) = (.kubernetes, true)
        return (fragment, reader.diagnostics)
    }
}
