extension ErrorMessageTests {
    private static let expected = "a network such as 10.0.0.0/8 or 2001:db8::/32, an address, or unix"

    static let clients: [ErrorCase] = [
        ErrorCase(
            Sample.listener("via: two words"),
            "8:10",
            "listeners.web.via: must be a proxy name for the Via header, such as apus, got \"two words\"; use letters, digits, - and ."
        ),
        ErrorCase(
            Sample.listener("trusted_hops: 2"),
            "8:19",
            """
            listeners.web.trusted_hops: has no effect without trusted_proxies; list the proxies that connect to this \
            listener there
            """
        ),
        ErrorCase(
            Sample.listener("trusted_headers: x-real-ip"),
            "8:22",
            """
            listeners.web.trusted_headers: has no effect without trusted_proxies; list the proxies that send \
            these headers there
            """
        ),
        ErrorCase(
            Sample.listener("trusted_proxies: 10.0.0.1", "trusted_headers: [x_forwarded_host]"),
            "9:23",
            """
            listeners.web.trusted_headers[0]: Apus always removes this spelling; make the proxy send \
            x-forwarded-host, and list that
            """
        ),
        ErrorCase(
            Sample.listener("accept_proxy: [10.0.0.1/8]"),
            "8:20",
            """
            listeners.web.accept_proxy[0]: must be \(expected), got "10.0.0.1/8"; bits after the first 8 must be \
            zero: write 10.0.0.0/8
            """
        ),
        ErrorCase(
            Sample.listener(#"trusted_proxies: ["2001:db8:1::/33"]"#),
            "8:23",
            """
            listeners.web.trusted_proxies[0]: must be \(expected), got "2001:db8:1::/33"; bits after the first 33 must \
            be zero: write 2001:db8:0:0:0:0:0:0/33
            """
        ),
        ErrorCase(
            Sample.listener("trusted_proxies: 10.0.0.0/33"),
            "8:22",
            """
            listeners.web.trusted_proxies: must be \(expected), got "10.0.0.0/33"; the prefix length must be 0 to 32
            """
        ),
        ErrorCase(
            Sample.listener("trusted_proxies: front.example"),
            "8:22",
            "listeners.web.trusted_proxies: must be \(expected), got front.example"
        ),
        ErrorCase(
            Sample.listener("trusted_proxies: []"),
            "8:22",
            "listeners.web.trusted_proxies: must be a list of networks such as 10.0.0.0/8, got an empty list"
        ),
        ErrorCase(
            Sample.listener("proxy_protocol: true"),
            "8:5",
            """
            listeners.web.proxy_protocol: unknown key; known keys are socket, address, protocol, routes, pool, limits, \
            timeouts, tls, http2, http3, upgrades, sessions, traces, accept_from, ban, rebalance, purge_from, \
            accept_proxy, trusted_proxies, trusted_hops, trusted_headers, client_ip_header, \
            via, max_connections, max_requests, rate_limit, client_limit, error_pages, intercept_errors, compression, \
            cache, rewrite_back, response_rules, basic_auth, forward_auth, openid, jwt, cors, request_id
            """
        ),
        ErrorCase(
            Sample.pool("send_proxy: v3"),
            "8:17",
            #"pools.api.send_proxy: must be v1 or v2, got v3; did you mean "v1"?"#
        ),
        ErrorCase(
            Sample.pool("protocol: h2", "send_proxy: v1"),
            "9:17",
            "pools.api.send_proxy: an h2 connection is shared by many clients, but a PROXY header names one client; remove 'send_proxy'"
        ),
        ErrorCase(
            Sample.pool("concurrent_streams: 5"),
            "8:25",
            "pools.api.concurrent_streams: applies only to HTTP/2; remove it or set 'protocol: h2'"
        ),
    ]

    static let sessions: [ErrorCase] = [
        ErrorCase(
            Sample.pool("sticky: {}"),
            "8:13",
            "pools.api.sticky: needs 'cookie', 'app_cookie', 'app_header' or 'table', such as {cookie: {ttl: 1h}}"
        ),
        ErrorCase(
            Sample.pool("sticky: {cookie: {}, app_cookie: {name: SID}}"),
            "8:38",
            "pools.api.sticky.app_cookie: 'cookie' and 'app_cookie' are mutually exclusive; remove one"
        ),
        ErrorCase(
            Sample.pool("sticky: {app_cookie: {}}"),
            "8:26",
            "pools.api.sticky.app_cookie.name: required key is missing; the application's cookie, such as SESSIONID"
        ),
        ErrorCase(
            Sample.pool("sticky: {cookie: {name: a b}}"),
            "8:29",
            #"pools.api.sticky.cookie.name: must be a cookie's name of 1 to 64 letters, digits, - and _, got "a b""#
        ),
        ErrorCase(
            Sample.pool("sticky: {cookie: {ttl: 500ms}}"),
            "8:28",
            "pools.api.sticky.cookie.ttl: must be 1s to 8760h, got 500ms"
        ),
        ErrorCase(
            Sample.pool("sticky: {cookie: {secure: false, same_site: none}}"),
            "8:49",
            """
            pools.api.sticky.cookie.same_site: browsers need SameSite=None cookies to be Secure; remove 'secure: false'
            """
        ),
        ErrorCase(
            Sample.pool("sticky: {cookie: {name: __Host-a, domain: a.example}}"),
            "8:29",
            """
            pools.api.sticky.cookie.name: a __Host- cookie must be Secure, with path / and no domain; remove domain, \
            path and secure
            """
        ),
        ErrorCase(
            Sample.pool("sticky: {cookie: {name: __Secure-a, secure: false}}"),
            "8:29",
            """
            pools.api.sticky.cookie.name: a __Secure- cookie must be Secure; remove 'secure: false'
            """
        ),
        ErrorCase(
            Sample.pool("sticky: {cookie: {same_site: laxx}}"),
            "8:34",
            #"pools.api.sticky.cookie.same_site: must be lax, strict, none or off, got laxx; did you mean "lax"?"#
        ),
        ErrorCase(
            Sample.pool(#"sticky: {cookie: {path: "/a;b"}}"#),
            "8:29",
            #"pools.api.sticky.cookie.path: must be a path such as / or /shop, got "/a;b""#
        ),
        ErrorCase(
            Sample.pool("sticky: {cookie: {}, drain_deadline: 25h}"),
            "8:42",
            "pools.api.sticky.drain_deadline: must be 0s to 24h, got 25h"
        ),
        ErrorCase(
            Sample.root(
                "cluster: {insecure: true}",
                "health: {address: 0.0.0.0:9902}"
            ).replacing("[10.0.0.1:8000]", with: "[10.0.0.1:8000]\n    sticky: {cookie: {}}"),
            "6:3",
            """
            pools.api.sticky: requires 'key_file' in an insecure cluster; run 'apus keygen' and copy the key to \
            all nodes
            """
        ),
    ]
}
