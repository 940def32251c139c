/// The support level of each ingress-nginx annotation, by name without the prefix.
enum IngressAnnotationSupportTable {
    enum SupportLevel: Equatable {
        /// The annotation is supported.
        case applied
        /// The annotation tunes an nginx mechanism that Apus does not have, so ignoring it has no visible effect.
        case unneeded
        /// The annotation is ignored.
        ///
        /// The string describes the actual behavior.
        case ignored(String)
        /// Apus always behaves as if the annotation were enabled, so a value of `false` or `off` is ignored.
        case ignoredIfOff(String)
        /// The annotation is an unsupported access restriction, so the Ingress's routes are disabled.
        ///
        /// The string tells the user how to fix it.
        case failsClosed(String)
    }

    static let supportByName: [String: SupportLevel] = {
        var supportByName: [String: SupportLevel] = [:]
        for (names, support) in annotationGroups {
            for name in names.split(whereSeparator: \.isWhitespace) { supportByName["\(name)"] = support }
        }
        return supportByName
    }()

    private static let annotationGroups: [(names: String, support: SupportLevel)] = [
        (
            """
            rewrite-target use-regex app-root ssl-redirect force-ssl-redirect permanent-redirect permanent-redirect-code
            temporal-redirect temporal-redirect-code from-to-www-redirect server-alias
            """, .applied
        ),
        (
            """
            proxy-body-size proxy-connect-timeout proxy-read-timeout proxy-send-timeout proxy-request-buffering
            proxy-next-upstream proxy-next-upstream-tries backend-protocol proxy-ssl-name proxy-ssl-verify service-upstream
            load-balance upstream-hash-by upstream-vhost x-forwarded-prefix proxy-cookie-domain proxy-cookie-path
            proxy-redirect-from proxy-redirect-to configuration-snippet server-snippet mirror-target proxy-ssl-secret
            proxy-ssl-verify-depth proxy-ssl-protocols default-backend custom-http-errors disable-proxy-intercept-errors
            enable-opentelemetry auth-snippet auth-signin-redirect-param
            """, .applied
        ),
        (
            """
            enable-cors cors-allow-origin cors-allow-methods cors-allow-headers cors-expose-headers cors-allow-credentials
            cors-max-age
            """, .applied
        ),
        (
            """
            whitelist-source-range allowlist-source-range denylist-source-range satisfy auth-type auth-secret
            auth-secret-type auth-realm auth-url auth-signin auth-response-headers enable-global-auth limit-rps limit-rpm
            limit-connections limit-burst-multiplier limit-whitelist limit-allowlist auth-tls-secret auth-tls-verify-client
            global-rate-limit global-rate-limit-window global-rate-limit-key global-rate-limit-ignored-cidrs
            auth-tls-verify-depth auth-tls-error-page auth-tls-pass-certificate-to-upstream auth-tls-match-cn ssl-passthrough
            """, .applied
        ),
        (
            """
            canary canary-weight canary-weight-total canary-by-header canary-by-header-value canary-by-header-pattern
            canary-by-cookie affinity affinity-canary-behavior session-cookie-name session-cookie-path session-cookie-domain
            session-cookie-samesite session-cookie-secure session-cookie-max-age session-cookie-expires
            """, .applied
        ),
        (
            """
            client-body-buffer-size proxy-buffer-size proxy-buffering proxy-buffers-number proxy-busy-buffers-size
            proxy-max-temp-file-size proxy-http-version enable-rewrite-log http2-push-preload preserve-trailing-slash
            use-port-in-redirects relative-redirects affinity-mode session-cookie-change-on-failure auth-keepalive
            auth-keepalive-requests auth-keepalive-share-vars auth-keepalive-timeout connection-proxy-header
            proxy-ssl-server-name modsecurity-transaction-id enable-owasp-core-rules fastcgi-index
            fastcgi-params-configmap ssl-prefer-server-ciphers
            """, .unneeded
        ),
        ("auth-cache-key auth-cache-duration", .ignored("Apus calls the auth service for every request")),
        ("auth-method", .ignored("Apus calls the auth service with GET")),
        ("auth-always-set-cookie", .ignored("the auth service's cookies are sent with every response")),
        ("auth-request-redirect", .ignored("Apus passes the return URL in the 'rd' query parameter")),
        ("enable-custom-http-errors", .ignored("list the statuses to intercept in custom-http-errors")),
        ("custom-headers", .ignored("these headers are not set; use more_set_headers in configuration-snippet")),
        ("limit-rate limit-rate-after", .ignored("Apus does not limit response bandwidth")),
        ("mirror-host", .ignored("mirrored requests keep the original Host")),
        ("mirror-request-body", .ignoredIfOff("mirrored requests include the body")),
        ("proxy-next-upstream-timeout", .ignored("Apus limits retries by count, not by time")),
        ("proxy-ssl-ciphers", .ignored("Apus uses its default cipher suites for backends")),
        ("ssl-ciphers", .ignored("Apus uses the listener's cipher suites")),
        ("session-cookie-conditional-samesite-none", .ignored("Apus sends all browsers the same cookie")),
        ("upstream-hash-by-subset upstream-hash-by-subset-size", .ignored("each hash key maps to one backend")),
        ("enable-access-log", .ignoredIfOff("logging is configured in the 'log' section of apus.yaml")),
        (
            """
            opentelemetry-operation-name opentelemetry-trust-incoming-span enable-opentracing opentracing-trust-incoming-span
            """, .ignored("tracing is configured in the 'traces' section of apus.yaml")
        ),
        ("stream-snippet", .ignored("TCP and UDP need listeners in apus.yaml")),
        (
            "enable-modsecurity modsecurity-snippet",
            .failsClosed("Apus has no ModSecurity; remove the annotation if the site can run without it")
        ),
        (
            "auth-proxy-set-headers",
            .failsClosed("custom auth requests are not supported; remove the annotation")
        ),
    ]
}
