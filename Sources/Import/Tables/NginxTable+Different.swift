// Directives of nginx that are not carried over, or with a difference.

extension NginxTable {
    private static let cache = "Apus has no cache: keep one behind it, such as nginx or Varnish"
    private static let bodies = "bodies are passed on as they are"
    private static let counts = "/metrics counts by listener, route and pool"
    private static let slow = "Apus does not slow anything down"
    private static let code = "Apus runs no code of its users"
    private static let foreign = "Apus speaks HTTP with backends alone"
    private static let spans = "write traces.to with the collector's URL"
    private static let address = "the system chooses the address that backends see"

    /// A switch that matters only when it is on, or only when it is off.
    private static func on(_ rule: Rule) -> Rule { .with(["off"], .unneeded("off is what Apus does"), else: rule) }
    private static func off(_ rule: Rule) -> Rule { .with(["off"], rule, else: .unneeded("on is what Apus does")) }

    static let different: [String: Rule] = [
        "limit_rate": .with(["0"], .unneeded("0 is no limit"), else: .missing(slow)),
        "limit_rate_after": .missing(slow),
        "proxy_limit_rate": .missing(slow), "proxy_download_rate": .missing(slow), "proxy_upload_rate": .missing(slow),
        "ssl_ciphers": .changed(mozilla),
        "ssl_password_file": .missing("write keys without a passphrase to files"),
        "proxy_ssl_password_file": .missing("write keys without a passphrase to files"),
        "grpc_ssl_password_file": .missing("write keys without a passphrase to files"),
        "keyval": .missing("write a map with a file, which is read again when it changes"),
        "proxy_ssl_ciphers": .changed(mozilla),
        "grpc_ssl_ciphers": .changed(mozilla),
        "auth_jwt_claim_set": .missing("write claim_headers under jwt"),
        "proxy_ssl_crl": .missing("Apus asks no lists of revoked certificates for backends"),
        "grpc_ssl_crl": .missing("Apus asks no lists of revoked certificates for backends"),
        "proxy_cookie_flags": .missing("write response_rules that replace set-cookie"),
        "proxy_set_body": .missing(bodies), "proxy_pass_request_body": off(.changed("bodies are passed on")),
        "proxy_method": .missing("methods are passed on as they are"),
        "proxy_bind": .missing(address), "grpc_bind": .missing(address),
        "proxy_ignore_headers": ignored, "grpc_ignore_headers": ignored,
        "grpc_pass_header": .missing("take the field out of what response_rules remove"),
        "proxy_force_ranges": .missing("backends answer requests for ranges"),
        "mirror_request_body": off(
            .changed("copies have the body; write mirror.body_size: 0B for those without one alone")
        ),
        "merge_slashes": off(.changed("routes take several slashes for one in any case")),
        "underscores_in_headers": off(.changed("such fields are passed on, but for twins of those that are set")),
        "ignore_invalid_headers": off(.changed("requests with invalid fields are answered 400")),
        "chunked_transfer_encoding": off(.changed("answers without a length come in chunks")),
        "absolute_redirect": off(.changed("redirects that name no host are as they are written")),
        "server_name_in_redirect": on(.changed("redirects keep the host that was asked")),
        "port_in_redirect": off(.changed("redirects to a path keep the port that was asked")),
        "charset_map": .missing(bodies), "source_charset": .missing(bodies), "charset_types": .structure,
        "override_charset": on(.missing(bodies)), "sub_filter": .missing(bodies), "slice": .missing(cache),
        "gunzip": on(.missing(bodies)), "ssi": on(.missing(bodies)),
        "add_trailer": .missing("trailers go on as they are"),
        "userid": on(.missing("clients get no cookie of nginx's; let the backend set one")),
        "post_action": .missing("write mirror for the route"),
        "http3": .changed(Conversion.http3Advice),
        "modsecurity": .with(["off"], .missing("no request is filtered, here or elsewhere"), else: .refused(filter)),
        "ssl_engine": .missing("keys are read from files, and no engine is used"),
        "google_perftools_profiles": .missing("no profile is written; perf can make one"),
        "preread_buffer_size": .changed("a ClientHello is read up to Apus's own limit"),
        "keepalive_min_timeout": .changed("a node that ends closes connections after a second of silence"),
        "status_zone": .changed(counts), "status_format": .changed(counts),
        "zone_sync": .changed("nodes share limits and sessions once they have a cluster section"),
        "ssl_ocsp": .with(
            ["off"],
            .unneeded("off is what Apus does"),
            else: .refused("write tls.client_certificates.crl: Apus asks no OCSP responder")
        ),
        "auth_jwt_require": .refused("tokens are looked at for issuer and audience alone: write jwt.audience"),
        "auth_jwt_type": .with(["signed"], .structure, else: .refused("encrypted tokens are not read")),
        "disable_symlinks": on(.changed("links are followed where they stay within the folder")),
        "if_modified_since": .with(
            ["before"],
            .unneeded("before is what Apus does"),
            else: .changed("clients whose copy is as new as the file, or newer, get 304")
        ),
        "max_ranges": .with(
            ["1"],
            .unneeded("one part is sent"),
            else: .changed("clients may ask for one part of a file, and get all of it for several")
        ),
        "max_headers": .missing("a head is limited by its size: write limits.header_size"),
        "proxy_http_version": .with(["1.1"], .unneeded(version), else: .changed(version)),
        "http2": .with(["off"], .changed("clients may speak HTTP/2"), else: .structure),
        "send_timeout": .changed(stalls), "proxy_send_timeout": .changed(stalls), "grpc_send_timeout": .changed(stalls),
        "proxy_protocol_timeout": .missing("write timeouts.head for the listener"),
        "ssl_handshake_timeout": .missing("write tls.handshakes.timeout"),
        "ssl_conf_command": .changed(mozilla), "proxy_ssl_conf_command": .changed(mozilla),
        "grpc_ssl_conf_command": .changed(mozilla), "ssl_ecdh_curve": .changed(mozilla),
        "grpc_ssl_protocols": .missing("backends speak TLS 1.2 or 1.3: write tls.minimum_version for the pool"),
        "ssl_early_data": on(.changed("requests wait for the end of the handshake")),
        "ssl_stapling": on(.missing("handshakes have no answer of an OCSP responder")),
        "proxy_ssl_server_name": off(.changed(serverName)), "grpc_ssl_server_name": off(.changed(serverName)),
        "recursive_error_pages": on(.changed("an error page leads to no other one")),
        "msie_refresh": on(.changed("Internet Explorer gets redirects, too")),
        "gzip_disable": .with(
            ["msie6"],
            .unneeded("it is for browsers that are no longer there"),
            else: .changed(compressed)
        ),
        "gzip_proxied": .with(["any"], .unneeded(compressed), else: .changed(compressed)),
        "gzip_http_version": .changed(compressed), "gzip_vary": off(.changed("what may be compressed has Vary")),
        "auth_delay": .missing("refusals are not delayed: write rate_limit against guesses"),
        "auth_jwt_key_cache": .changed("keys are asked for every five minutes"),
        "real_ip_recursive": off(.changed("addresses of all trusted proxies are passed over")),
        "proxy_next_upstream_timeout": retryTime, "grpc_next_upstream_timeout": retryTime,
        "keyval_zone": .missing("write a map with a file, which is read again when it changes"),
        "upstream_conf": .missing("the admin API changes backends"),
        "health_check_timeout": .missing("write health_check.timeout for the pool"),
        "index_redirect": .missing("index pages are sent without a redirect"),
        "brotli_static": .changed("only compressed files that end in .zst or .gz are used"),
        "flv": .changed(players), "mp4": .changed(players),
        "secure_link": .refused("Apus checks no signed links: let the backend do it"),
        "secure_link_secret": .refused("Apus checks no signed links: let the backend do it"),
    ]
    private static let version = "backends are asked by HTTP/1.1"
    private static let stalls = "there is no time for sending alone: timeouts.idle and timeouts.body end what stalls"
    private static let mozilla = "Mozilla's intermediate settings hold; write tls.ciphers for others"
    private static let serverName = "backends are told the name that is asked for"
    private static let compressed = "answers are compressed for all clients that take it"
    private static let retryTime = Rule.with(
        ["0"],
        .unneeded("0 is no limit"),
        else: .changed("attempts end by their number and by timeouts.response")
    )
    private static let ignored = Rule.by { words in
        words.contains { $0.lowercased() == "x-accel-redirect" }
            ? .changed("answers with X-Accel-Redirect get 501 where the file has an internal location")
            : .unneeded("these fields count only for a cache")
    }
    private static let players = "players get files from their beginning, or the part that Range names"
    private static let filter = "Apus has no such filter: keep nginx with it behind Apus, and lead there"

    /// Rules for all directives that begin in the same way.
    static let families: [(String, Rule)] = [
        ("auth_jwt_", .structure), ("secure_link_", .structure), ("modsecurity_", .structure),
        ("access_by_lua", .refused("Apus runs no code of its users: let the backend decide who may enter")),
        ("js_access", .refused("Apus runs no code of its users: let the backend decide who may enter")),
        ("proxy_cache", on(.missing(cache))), ("proxy_no_cache", .missing(cache)), ("proxy_store", on(.missing(cache))),
        ("fastcgi_", .unneeded(foreign)), ("uwsgi_", .unneeded(foreign)), ("scgi_", .unneeded(foreign)),
        ("memcached_", .unneeded(foreign)),
        ("brotli", .missing("compression: true has zstd and gzip, and no Brotli")),
        ("zstd", .missing("compression: true has zstd and gzip together")),
        ("session_log", .missing("the access log has a line for each request, and none for sessions")),
        ("sub_filter", .missing(bodies)), ("ssi_", .unneeded(bodies)), ("gunzip_", .unneeded(bodies)),
        ("addition", .unneeded(bodies)), ("add_before_body", .missing(bodies)), ("add_after_body", .missing(bodies)),
        ("image_filter", .missing(bodies)), ("xslt", .missing(bodies)), ("xml_entities", .missing(bodies)),
        ("userid_", .unneeded("clients get no cookie of nginx's")),
        ("perl", .missing(code)), ("js_", .missing(code)), ("lua_", .missing(code)), ("lua", .missing(code)),
        ("geoip", .missing("Apus knows no countries; write a map with their networks")),
        ("opentelemetry", .missing(spans)), ("opentracing", .missing(spans)), ("otel_", .missing(spans)),
        ("quic_", .changed(Conversion.http3Advice)), ("http3_", .changed(Conversion.http3Advice)),
    ]
}
