import ApusConfiguration
import Base
import ConfigurationReader
import Import

/// The defaults for all Ingresses from the ingress-nginx ConfigMap.
struct IngressDefaults: Equatable, Sendable {
    /// ConfigMap keys that provide the default for the annotation of the same name.
    private static let configMapKeysForAnnotations: Set<String> = [
        "proxy-body-size", "proxy-connect-timeout", "proxy-read-timeout", "proxy-send-timeout",
        "proxy-request-buffering",
        "proxy-next-upstream", "proxy-next-upstream-tries", "ssl-redirect", "force-ssl-redirect", "load-balance",
        "whitelist-source-range", "denylist-source-range", "service-upstream",
    ]
    /// ConfigMap keys that apply to every Ingress and have no matching annotation.
    private static let globalConfigMapKeys: Set<String> = [
        "hsts", "hsts-max-age", "hsts-include-subdomains", "hsts-preload", "http-redirect-code", "hide-headers",
        "use-gzip", "global-auth-url", "global-auth-signin", "global-auth-response-headers", "block-cidrs",
    ]
    /// ConfigMap keys that configure trusted downstream proxies.
    private static let trustedProxyKeys: Set<String> = [
        "use-forwarded-headers", "enable-real-ip", "use-proxy-protocol", "proxy-real-ip-cidr", "forwarded-for-header",
    ]
    /// ConfigMap keys that Apus ignores without a warning.
    private static let silentlyIgnoredKeys: Set<String> = [
        "allow-snippet-annotations", "annotations-risk-level", "strict-validate-path-type",
        "compute-full-forwarded-for",
        "server-tokens", "proxy-buffer-size", "proxy-buffers-number", "proxy-buffering", "client-body-buffer-size",
        "enable-underscores-in-headers", "worker-processes",
    ]
    /// ConfigMap keys for access restrictions that Apus cannot apply.
    private static let unsupportedAccessControlKeys: Set<String> = [
        "enable-modsecurity", "block-user-agents", "block-referers", "global-auth-snippet",
    ]
    /// The equivalent apus.yaml setting for each ConfigMap key, suggested in warnings.
    private static let apusSettingsByConfigMapKey = [
        "ssl-protocols": "tls.minimum_version of the listener", "ssl-ciphers": "tls.ciphers of the listener",
        "keep-alive": "timeouts.idle of the listener", "use-http2": "http2 of the listener",
        "large-client-header-buffers": "limits.header_size of the listener", "log-format-upstream": "log.access.format",
        "disable-access-log": "log.access", "error-log-level": "log.level", "enable-opentelemetry": "traces",
    ]

    /// The ConfigMap entries that affect the translation of an Ingress.
    private(set) var valuesByConfigMapKey: [String: String] = [:]
    /// A ConfigMap key that restricts access to all Ingresses and that Apus cannot apply, if any.
    private(set) var unsupportedAccessControlKey: String?
    /// The ConfigMap's snippets, of which the redirects and request headers apply.
    private(set) var serverSnippet: NginxSnippetTranslator.TranslatedSnippet = .empty
    private(set) var locationSnippet: NginxSnippetTranslator.TranslatedSnippet = .empty

    /// The Service port in `global-auth-url`, if it names one.
    var globalAuthPort: ServicePort? {
        valuesByConfigMapKey["global-auth-url"].flatMap(ServiceURL.init)?.servicePort
    }

    init() {}

    init(_ data: [String: String]) {
        valuesByConfigMapKey = data.filter {
            Self.configMapKeysForAnnotations.contains($0.key) || Self.globalConfigMapKeys.contains($0.key)
        }
        .mapValues(\.trimmed).filter { !$0.value.isEmpty }
        unsupportedAccessControlKey = data.keys.sorted().first { Self.isAccessRestriction($0, data[$0] ?? "") }
        serverSnippet = Self.snippet("server-snippet", data["server-snippet"] ?? "") ?? .empty
        locationSnippet = Self.snippet("location-snippet", data["location-snippet"] ?? "") ?? .empty
    }

    /// Whether a key shows that its ConfigMap configures ingress-nginx.
    static func isControllerKey(_ key: String) -> Bool {
        isApplied(key) || unsupportedAccessControlKeys.contains(key) || apusSettingsByConfigMapKey[key] != nil
            || key.hasSuffix("-snippet")
    }

    /// Whether Apus applies a key, or does not need it.
    private static func isApplied(_ key: String) -> Bool {
        [configMapKeysForAnnotations, globalConfigMapKeys, trustedProxyKeys, silentlyIgnoredKeys].contains {
            $0.contains(key)
        }
    }

    private static func snippet(_ key: String, _ text: String) -> NginxSnippetTranslator.TranslatedSnippet? {
        let contexts: [String: NginxSnippetTranslator.Context] = [
            "server-snippet": .server, "location-snippet": .location,
        ]
        return NginxSnippetTranslator.translateSnippet(text, in: contexts[key] ?? .other)
    }

    private static func isAccessRestriction(_ key: String, _ value: String) -> Bool {
        guard !value.trimmed.isEmpty, IngressAnnotations.parseBool(value) != false else { return false }
        return key.hasSuffix("-snippet") && !unsupportedAccessControlKeys.contains(key)
            ? snippet(key, value)?.restrictsAccess ?? true
            : unsupportedAccessControlKeys.contains(key)
    }

    /// Reports the headers that Apus accepts from trusted proxies although ingress-nginx would ignore them.
    private static func reportTrustDifferences(_ reader: IngressAnnotations) {
        if let name = reader["forwarded-for-header"]?.trimmed, !["", "x-forwarded-for"].contains(name.lowercased()) {
            reader.warn(
                "forwarded-for-header",
                "has no effect: allow lists and limits read X-Forwarded-For, which visitors can forge unless the proxy "
                    + "appends to it; set client_ip_header of the listeners in apus.yaml"
            )
        }
        if reader.bool(forAnnotation: "use-forwarded-headers") != true {
            reader.advise(
                "enable-real-ip",
                "unlike ingress-nginx, Apus also trusts X-Forwarded-Proto; make the proxies set or remove it"
            )
        }
    }

    /// Whether a key is a snippet that removes a response header or adds cookie flags, which has no effect here.
    private static func losesProtection(_ key: String, _ data: [String: String]) -> Bool {
        guard key.hasSuffix("-snippet"), let snippet = Self.snippet(key, data[key] ?? "") else { return false }
        return snippet.losesProtection || snippet.responseHeaders["remove"] != nil
    }

    /// The listener settings from a ConfigMap, with its errors and warnings.
    static func configurationFragment(from configMap: ConfigMap, listenerNames: [String]) -> (
        part: ConfigurationFragment, diagnostics: [DynamicConfigDiagnostic]
    ) {
        let (data, origin) = (configMap.data ?? [:], "configmap \(configMap.metadata.namespacedName)")
        let reader = IngressAnnotations([:], of: origin, configMapDefaults: data)
        for key in data.keys.sorted() where !isApplied(key) {
            if isAccessRestriction(key, data[key] ?? "") {
                reader.reportErrorAndDisableRoutes(
                    key,
                    "is an unsupported access restriction; remove the key from the ConfigMap"
                )
            } else if key.hasSuffix("-snippet"), let snippet = Self.snippet(key, data[key] ?? ""),
                !snippet.redirects.isEmpty || !snippet.requestHeaders.isEmpty
            {
                let lost: [String] =
                    snippet.unsupportedDirectives + (snippet.responseHeaders.isEmpty ? [] : ["response headers"])
                guard !lost.isEmpty else { continue }
                reader.warn(key, "ignores \(lost.joined(separator: ", "))", losesProtection: losesProtection(key, data))
            } else {
                reader.warn(
                    key,
                    "has no effect" + (apusSettingsByConfigMapKey[key].map { "; set \($0) in apus.yaml" } ?? ""),
                    losesProtection: losesProtection(key, data)
                )
            }
        }
        let named = reader.commaSeparatedValues(forAnnotation: "proxy-real-ip-cidr")
        let proxies = Setting.list((named.isEmpty ? ["0.0.0.0/0", "::/0"] : named).map(Setting.text))
        var proxySettings = Settings()
        if reader.bool(forAnnotation: "use-proxy-protocol") == true { proxySettings["accept_proxy"] = proxies }
        let usesForwardedHeaders: Bool = reader.bool(forAnnotation: "use-forwarded-headers") == true
        if usesForwardedHeaders || reader.bool(forAnnotation: "enable-real-ip") == true {
            proxySettings["trusted_proxies"] = named.isEmpty ? nil : proxies
            proxySettings["trusted_headers"] =
                usesForwardedHeaders ? ["x-forwarded-for", "x-forwarded-host", "x-forwarded-port"] : "x-forwarded-for"
            reportTrustDifferences(reader)
        }
        var settings = Settings()
        if !proxySettings.isEmpty {
            for name in listenerNames { settings[["listeners", name]] = .mapping(proxySettings) }
        }
        var fragment = ConfigurationFragment(origin: origin, createdAtUnixSeconds: 0, settings: settings)
        (fragment.source, fragment.isWrittenByNodeOperator) = (.kubernetes, true)
        return (fragment, reader.diagnostics)
    }
}
