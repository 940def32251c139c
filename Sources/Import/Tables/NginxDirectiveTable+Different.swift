// nginx directives that are not imported, or that behave differently.

extension NginxDirectiveTable {
    private static let cache = "Apus has no cache: keep one behind it, such as nginx or Varnish"
    private static let bodies = "Apus forwards bodies unchanged"
    private static let counts = "Apus reports metrics by listener, route and pool at /metrics"
    private static let slow = "bandwidth limiting is not supported"
    private static let code = "scripting is not supported"
    private static let foreign = "only HTTP backends are supported"
    private static let spans = "set traces.to to the collector's URL"
    private static let address = "Apus lets the kernel choose the source address"

    /// The rule for a directive that matters only when on.
    ///
    /// See `whenOff` for the opposite.
    private static func on(_ rule: DirectiveRule) -> DirectiveRule {
        .with(["off"], .unneeded("off is the Apus default"), else: rule)
    }
    private static func off(_ rule: DirectiveRule) -> DirectiveRule {
        .with(["off"], rule, else: .unneeded("on is the Apus default"))
    }

    static let differences: [String: DirectiveRule] = [
        "limit_rate": .with(["0"], .unneeded("0 means no limit"), else: .missing(slow)),
        "limit_rate_after": .missing(slow),
        "proxy_limit_rate": .missing(slow), "proxy_download_rate": .missing(slow), "proxy_upload_rate": .missing(slow),
        "ssl_ciphers": .changed(mozilla),
        "ssl_password_file": .missing("use key files without a passphrase"),
        "proxy_ssl_password_file": .missing("use key files without a passphrase"),
        "grpc_ssl_password_file": .missing("use key files without a passphrase"),
        "keyval": .missing("add a map with a file, which is read again when it changes"),
        "proxy_ssl_ciphers": .changed(mozilla),
        "grpc_ssl_ciphers": .changed(mozilla),
        "auth_jwt_claim_set": .missing("set claim_headers under jwt"),
        "proxy_ssl_crl": .missing("CRLs are not supported for backends"),
        "grpc_ssl_crl": .missing("CRLs are not supported for backends"),
        "proxy_cookie_flags": .missing("set response_rules that replace set-cookie"),
        "proxy_set_body": .missing(bodies), "proxy_pass_request_body": off(.changed("Apus always forwards request bodies")),
        "proxy_method": .missing("Apus forwards the request method unchanged"),
        "proxy_bind": .missing(address), "grpc_bind": .missing(address),
        "proxy_ignore_headers": ignored, "grpc_ignore_headers": ignored,
        "grpc_pass_header": .missing("stop removing the header in response_rules"),
        "proxy_force_ranges": .missing("range requests are handled by backends"),
        "mirror_request_body": off(
            .changed("mirrored requests include the body; mirror.body_size: 0B mirrors only those without one")
        ),
        "merge_slashes": off(.changed("route matching always merges slashes")),
        "underscores_in_headers": off(.changed("such headers are forwarded, except variants of headers that are set")),
        "ignore_invalid_headers": off(.changed("requests with invalid headers get 400")),
        "chunked_transfer_encoding": off(.changed("responses of unknown length are chunked")),
        "absolute_redirect": off(.changed("relative redirects are sent as written")),
        "server_name_in_redirect": on(.changed("redirects keep the requested host")),
        "port_in_redirect": off(.changed("redirects to a path keep the requested port")),
        "charset_map": .missing(bodies), "source_charset": .missing(bodies), "charset_types": .handled,
        "override_charset": on(.missing(bodies)), "sub_filter": .missing(bodies), "slice": .missing(cache),
        "gunzip": on(.missing(bodies)), "ssi": on(.missing(bodies)),
        "add_trailer": .missing("Apus forwards trailers unchanged"),
        "userid": on(.missing("no user ID cookie is set; set one in the backend")),
        "post_action": .missing("set 'mirror' for the route"),
        "http3": .changed(ValueConversion.http3Advice),
        "modsecurity": .with(["off"], .missing("Apus has no WAF, so no request is filtered"), else: .refused(filter)),
        "ssl_engine": .missing("keys are read from files, and no engine is used"),
        "google_perftools_profiles": .missing("Apus has no built-in profiler: use perf"),
        "preread_buffer_size": .changed("a ClientHello is read up to Apus's own limit"),
        "keepalive_min_timeout": .changed("on shutdown, connections are closed after one idle second"),
        "status_zone": .changed(counts), "status_format": .changed(counts),
        "zone_sync": .changed("nodes share limits and sessions once they have a cluster section"),
        "ssl_ocsp": .with(
            ["off"],
            .unneeded("off is the Apus default"),
            else: .refused("OCSP is not supported: set tls.client_certificates.crl")
        ),
        "auth_jwt_require": .refused("only the issuer and audience are checked: set jwt.audience"),
        "auth_jwt_type": .with(["signed"], .handled, else: .refused("encrypted tokens are not supported")),
        "disable_symlinks": on(.changed("symlinks are followed if they stay within the directory")),
        "if_modified_since": .with(
            ["before"],
            .unneeded("before is the Apus default"),
            else: .changed("clients whose copy is as new as the file, or newer, get 304")
        ),
        "max_ranges": .with(
            ["1"],
            .unneeded("one range is supported"),
            else: .changed("one range is supported; multi-range requests get the whole file")
        ),
        "max_headers": .missing("headers are limited by total size: set limits.header_size"),
        "proxy_http_version": .with(["1.1"], .unneeded(version), else: .changed(version)),
        "http2": .with(["off"], .changed("HTTP/2 stays enabled"), else: .handled),
        "send_timeout": .changed(stalls), "proxy_send_timeout": .changed(stalls), "grpc_send_timeout": .changed(stalls),
        "proxy_protocol_timeout": .missing("set timeouts.head for the listener"),
        "ssl_handshake_timeout": .missing("set tls.handshakes.timeout"),
        "ssl_conf_command": .changed(mozilla), "proxy_ssl_conf_command": .changed(mozilla),
        "grpc_ssl_conf_command": .changed(mozilla), "ssl_ecdh_curve": .changed(mozilla),
        "grpc_ssl_protocols": .missing("backends use TLS 1.2 or 1.3: set tls.minimum_version for the pool"),
        "ssl_early_data": on(.changed("Apus does not accept TLS early data (0-RTT)")),
        "ssl_stapling": on(.missing("OCSP stapling is not supported")),
        "proxy_ssl_server_name": off(.changed(serverName)), "grpc_ssl_server_name": off(.changed(serverName)),
        "recursive_error_pages": on(.changed("error pages are not recursive")),
        "msie_refresh": on(.changed("Apus sends normal redirects to Internet Explorer")),
        "gzip_disable": .with(
            ["msie6"],
            .unneeded("only affects obsolete browsers"),
            else: .changed(compressed)
        ),
        "gzip_proxied": .with(["any"], .unneeded(compressed), else: .changed(compressed)),
        "gzip_http_version": .changed(compressed),
        "gzip_vary": off(.changed("compressible responses always have Vary")),
        "auth_delay": .missing("auth failures are not delayed: set rate_limit against brute force"),
        "auth_jwt_key_cache": .changed("keys are refreshed every five minutes"),
        "real_ip_recursive": off(.changed("all trusted proxy addresses are skipped")),
        "proxy_next_upstream_timeout": retryTime, "grpc_next_upstream_timeout": retryTime,
        "keyval_zone": .missing("add a map with a file, which is read again when it changes"),
        "upstream_conf": .missing("use the admin API to change backends"),
        "health_check_timeout": .missing("set health_check.timeout for the pool"),
        "index_redirect": .missing("index pages are sent without a redirect"),
        "brotli_static": .changed("only compressed files that end in .zst or .gz are used"),
        "flv": .changed(players), "mp4": .changed(players),
        "secure_link": .refused("signed links are not supported: check them in the backend"),
        "secure_link_secret": .refused("signed links are not supported: check them in the backend"),
    ]
    private static let version = "requests to backends use HTTP/1.1"
    private static let stalls = "there is no send timeout: timeouts.idle and timeouts.body end stalled transfers"
    private static let mozilla = "Mozilla's intermediate profile is used; set tls.ciphers to change it"
    private static let serverName = "Apus still sends SNI to backends"
    private static let compressed = "responses are compressed for all clients that accept it"
    private static let retryTime = DirectiveRule.with(
        ["0"],
        .unneeded("0 means no limit"),
        else: .changed("retries are limited by their count and by timeouts.response")
    )
    private static let ignored = DirectiveRule.byArguments { words in
        words.contains { $0.lowercased() == "x-accel-redirect" }
            ? .changed("responses with X-Accel-Redirect become 501 if there is an internal location")
            : .unneeded("these headers only affect caching")
    }
    private static let players = "pseudo-streaming is not supported; players can use Range requests"
    private static let filter = "Apus has no WAF: keep nginx with ModSecurity behind Apus and proxy to it"

    /// Rules by directive prefix.
    static let prefixRules: [(String, DirectiveRule)] = [
        ("auth_jwt_", .handled), ("secure_link_", .handled), ("modsecurity_", .handled),
        ("access_by_lua", .refused("scripting is not supported: enforce access in the backend")),
        ("js_access", .refused("scripting is not supported: enforce access in the backend")),
        ("proxy_cache", on(.missing(cache))), ("proxy_no_cache", .missing(cache)), ("proxy_store", on(.missing(cache))),
        ("fastcgi_", .unneeded(foreign)), ("uwsgi_", .unneeded(foreign)), ("scgi_", .unneeded(foreign)),
        ("memcached_", .unneeded(foreign)),
        ("brotli", .missing("compression: true enables zstd and gzip, but not Brotli")),
        ("zstd", .missing("compression: true enables both zstd and gzip")),
        ("session_log", .missing("the access log has a line for each request, and none for sessions")),
        ("sub_filter", .missing(bodies)), ("ssi_", .unneeded(bodies)), ("gunzip_", .unneeded(bodies)),
        ("addition", .unneeded(bodies)), ("add_before_body", .missing(bodies)), ("add_after_body", .missing(bodies)),
        ("image_filter", .missing(bodies)), ("xslt", .missing(bodies)), ("xml_entities", .missing(bodies)),
        ("userid_", .unneeded("no user ID cookie is set")),
        ("perl", .missing(code)), ("js_", .missing(code)), ("lua_", .missing(code)), ("lua", .missing(code)),
        ("geoip", .missing("GeoIP is not supported; add a map of each country's networks")),
        ("opentelemetry", .missing(spans)), ("opentracing", .missing(spans)), ("otel_", .missing(spans)),
        ("quic_", .changed(ValueConversion.http3Advice)), ("http3_", .changed(ValueConversion.http3Advice)),
    ]
}
