extension ErrorMessageTests {
    static let health: [ErrorCase] = [
        ErrorCase(
            Sample.pool("health_check: {type: grpc}"),
            "8:19",
            "pools.api.health_check: gRPC checks require 'protocol: h2' on the pool"
        ),
        ErrorCase(
            Sample.pool("health_check: {service: shop.Orders}"),
            "8:29",
            "pools.api.health_check.service: applies only to checks of type grpc; remove it or add type: grpc"
        ),
        ErrorCase(
            Sample.pool("health_check: {type: ping}"),
            "8:26",
            "pools.api.health_check.type: must be http, tcp, udp, grpc, mysql, postgresql, redis, smtp, ldap or fastcgi, got ping"
        ),
        ErrorCase(
            Sample.pool("health_check: {type: tcp, path: /}"),
            "8:37",
            "pools.api.health_check.path: applies only to checks of type http; remove it or change 'type'"
        ),
        ErrorCase(
            Sample.pool("health_check: {path: health}"),
            "8:26",
            """
            pools.api.health_check.path: must be a path such as /health, got health; it must begin with / and \
            contain no spaces or #
            """
        ),
        ErrorCase(
            Sample.pool(#"health_check: {host: "a b"}"#),
            "8:26",
            #"pools.api.health_check.host: must be a host such as app.example or app.example:8000, got "a b""#
        ),
        ErrorCase(
            Sample.pool("health_check: {expected_statuses: [99]}"),
            "8:40",
            """
            pools.api.health_check.expected_statuses[0]: must be a status 100 to 599, or a class or range such as \
            2xx or 200-204, got 99
            """
        ),
        ErrorCase(
            Sample.pool(#"health_check: {expected_statuses: ["299-200"]}"#),
            "8:40",
            """
            pools.api.health_check.expected_statuses[0]: must be a status 100 to 599, or a class or range such as \
            2xx or 200-204, got "299-200"
            """
        ),
        ErrorCase(
            Sample.pool("health_check: {expected_statuses: []}"),
            "8:39",
            "pools.api.health_check.expected_statuses: must be a list of statuses, got an empty list"
        ),
        ErrorCase(
            Sample.pool("health_check: {method: get}"),
            "8:28",
            "pools.api.health_check.method: must be a method such as GET or HEAD, got get; methods are uppercase: GET"
        ),
        ErrorCase(
            Sample.pool("health_check: {method: CONNECT}"),
            "8:28",
            "pools.api.health_check.method: must be a method such as GET or HEAD, got CONNECT"
        ),
        ErrorCase(
            Sample.pool("health_check: {type: tcp, headers: {a: b}}"),
            "8:40",
            "pools.api.health_check.headers: applies only to checks of type http; remove it or change 'type'"
        ),
        ErrorCase(
            Sample.pool("health_check: {headers: {Host: a}}"),
            "8:30",
            "pools.api.health_check.headers.Host: the Host header cannot be set in 'headers'; use the 'host' key"
        ),
        ErrorCase(
            Sample.pool("health_check: {headers: {Content-Length: 5}}"),
            "8:30",
            """
            pools.api.health_check.headers.Content-Length: content-length is a hop-by-hop or framing header \
            and is set by Apus; leave it out
            """
        ),
        ErrorCase(
            Sample.pool(#"health_check: {headers: {a: "b\r\nc: d"}}"#),
            "8:33",
            """
            pools.api.health_check.headers.a: a header value must be visible ASCII, without line breaks or \
            control characters; encode the rest
            """
        ),
        ErrorCase(
            Sample.pool("health_check: {method: HEAD, expect: ok}"),
            "8:42",
            "pools.api.health_check.expect: a response to HEAD has no body; remove it or change 'method'"
        ),
        ErrorCase(
            Sample.pool("health_check: {expect: {regex: (}}"),
            "8:36",
            "pools.api.health_check.expect.regex: must be a regular expression (PCRE2): missing closing parenthesis"
        ),
        ErrorCase(
            Sample.pool("health_check: {expect: {regex: a, hex: 00}}"),
            "8:28",
            "pools.api.health_check.expect: must have exactly one of 'hex' and 'regex'"
        ),
        ErrorCase(
            Sample.pool("health_check: {interval: 0ms}"),
            "8:30",
            "pools.api.health_check.interval: must be 1ms to 24h, got 0ms"
        ),
        ErrorCase(
            Sample.pool("health_check: {unhealthy_threshold: 0}"),
            "8:41",
            "pools.api.health_check.unhealthy_threshold: must be 1 to 100, got 0"
        ),
        ErrorCase(
            Sample.pool("health_check: {rise: 1}"),
            "8:20",
            """
            pools.api.health_check.rise: unknown key; known keys are type, method, path, host, headers, \
            expected_statuses, drain_statuses, service, send, expect, port, interval, timeout, healthy_threshold, \
            unhealthy_threshold, steps, user, tls
            """
        ),
        ErrorCase(
            Sample.pool("health_check: off"),
            "8:19",
            """
            pools.api.health_check: must be a mapping with the keys type, method, path, host, headers, \
            expected_statuses, drain_statuses, service, send, expect, port, interval, timeout, healthy_threshold, \
            unhealthy_threshold, steps, user, tls, got off
            """
        ),
        ErrorCase(
            Sample.pool("passive_health: true"),
            "8:21",
            """
            pools.api.passive_health: must be off or a mapping with the keys consecutive_failures, \
            statuses, window, base_ejection, max_ejection, max_ejected_percent, got true
            """
        ),
        ErrorCase(
            Sample.pool("passive_health: {statuses: [503, 404]}"),
            "8:38",
            """
            pools.api.passive_health.statuses[1]: must be a status 500 to 599, or a class or range such as \
            5xx or 500-504, got 404
            """
        ),
        ErrorCase(
            Sample.pool("passive_health: {window: 2d}"),
            "8:30",
            "pools.api.passive_health.window: must be 0s to 24h, got 2d"
        ),
        ErrorCase(
            Sample.pool("passive_health: {max_ejected_percent: 101}"),
            "8:43",
            "pools.api.passive_health.max_ejected_percent: must be a whole percentage from 0% to 100%, got 101"
        ),
        ErrorCase(
            Sample.pool("passive_health: {base_ejection: 10s, max_ejection: 5s}"),
            "8:56",
            "pools.api.passive_health.max_ejection: must not be shorter than base_ejection (10s)"
        ),
        ErrorCase(
            Sample.pool("passive_health: {consecutive_failures: 0}"),
            "8:44",
            "pools.api.passive_health.consecutive_failures: must be 1 to 10000, got 0"
        ),
    ]
}
