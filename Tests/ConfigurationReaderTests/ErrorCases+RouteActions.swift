extension ErrorMessageTests {
    private static func errorCase(_ line: String, _ column: Int, _ error: String) -> ErrorCase {
        ErrorCase(Sample.routes(line), "8:\(column)", "listeners.web.routes[0]\(error)")
    }

    static let targets: [ErrorCase] = [
        errorCase(
            "- {pool: api, redirect: {scheme: https}}",
            9,
            ": pool and redirect are mutually exclusive; keep one"
        ),
        errorCase(
            "- {pools: [{pool: apj, weight: 1}]}",
            25,
            #".pools[0].pool: no pool is named "apj"; did you mean "api"?"#
        ),
        errorCase(
            "- {pools: [{pool: api, weight: 0}]}",
            17,
            ".pools: all weights are 0, so that no pool would serve; give one a weight of 1 or more"
        ),
        errorCase("- {pools: [{pool: api, weight: -1}]}", 38, ".pools[0].weight: must be 0 to 1000000, got -1"),
        errorCase("- {pools: [{status: 200}]}", 27, ".pools[0].status: must be 400 to 599, got 200"),
        errorCase(
            "- {pools: [{pool: api, status: 500}]}",
            25,
            ".pools[0].pool: 'pool' and 'status' are mutually exclusive; keep one"
        ),
        errorCase(
            "- {pools: [{pool: api}, {pool: api}]}",
            38,
            ".pools[1].pool: api is listed twice; list it once with the sum of the weights"
        ),
        errorCase("- {pool: api, split_key: path}", 32, ".split_key: has no effect without 'pools'; remove it"),
        errorCase(
            "- redirect: {}",
            19,
            ".redirect: redirects to the same URL; give it a scheme, host, port, path, path_prefix or query"
        ),
        errorCase("- redirect: {scheme: ftp}", 28, ".redirect.scheme: must be http or https, got ftp"),
        errorCase(
            "- redirect: {scheme: https, status: 300}",
            43,
            ".redirect.status: must be 301, 302, 303, 307 or 308, got 300"
        ),
        errorCase(
            #"- redirect: {host: "a.example:80"}"#,
            26,
            """
            .redirect.host: must be a host such as www.example.com, got "a.example:80"; set the port with the 'port' key
            """
        ),
        errorCase(
            "- redirect: {path_prefix: /a}",
            33,
            """
            .redirect.path_prefix: requires 'match.path_prefix' as the prefix to replace; add that key, or use 'path'
            """
        ),
        errorCase(
            #"- redirect: {path: "/a\r\nX: y"}"#,
            26,
            """
            .redirect.path: must be a path such as /v1, got "/aU+000DU+000AX: y"; percent-encode spaces and \
            non-ASCII characters
            """
        ),
        errorCase("- respond: {status: 101}", 27, ".respond.status: must be 200 to 599, got 101"),
        errorCase(
            "- respond: {status: 204, body: x}",
            38,
            ".respond.body: a 204 response has no body; remove it, or use another status"
        ),
        errorCase(
            "- respond: {headers: {content-length: 5}}",
            29,
            """
            .respond.headers.content-length: content-length is a hop-by-hop or framing header and is set \
            by Apus; leave it out
            """
        ),
        errorCase(
            "- {respond: {}, rewrite: {path: /a}}",
            32,
            ".rewrite: has no effect with respond, which uses no backend; remove it"
        ),
    ]

    static let actions: [ErrorCase] = [
        errorCase(
            #"- {pool: api, request_headers: {set: {x-a: "a\r\nb"}}}"#,
            50,
            """
            .request_headers.set.x-a: a header value must be visible ASCII, without line breaks or control \
            characters; encode the rest
            """
        ),
        errorCase(
            #"- {pool: api, request_headers: {set: {"x a": b}}}"#,
            45,
            #".request_headers.set.x a: "x a" is not a valid header name; use letters, digits and -"#
        ),
        errorCase(
            "- {pool: api, request_headers: {set: {Host: b}}}",
            45,
            ".request_headers.set.Host: the Host header cannot be changed here; use rewrite: {host: ...}"
        ),
        errorCase(
            "- {pool: api, response_headers: {remove: [Transfer-Encoding]}}",
            49,
            """
            .response_headers.remove[0]: transfer-encoding is a hop-by-hop or framing header and is set \
            by Apus; leave it out
            """
        ),
        errorCase(
            "- {pool: api, request_headers: {set: {a: b}, remove: [A]}}",
            61,
            """
            .request_headers.remove[0]: is also in 'set' or 'add'; omit it here, since 'set' replaces existing headers
            """
        ),
        errorCase(
            #"- {pool: api, request_headers: {add: {a: " b"}}}"#,
            48,
            ".request_headers.add.a: spaces around a header value are stripped in transit; remove them"
        ),
        errorCase(
            "- {pool: api, response_headers: {}}",
            39,
            ".response_headers: changes nothing; specify 'set', 'add' or 'remove'"
        ),
        errorCase(
            "- {pool: api, rewrite: {host: a:b}}",
            37,
            """
            .rewrite.host: must be a host such as app.internal or app.internal:8080, got "a:b"; the port must \
            be 1 to 65535
            """
        ),
        errorCase(
            "- {pool: api, mirror: {pool: shadow}}",
            36,
            #".mirror.pool: no pool is named "shadow"; pools are api"#
        ),
        errorCase(
            "- {pool: api, mirror: {pool: api, percent: 0}}",
            50,
            ".mirror.percent: must be a percentage from 0.0001% to 100%, got 0"
        ),
        errorCase(
            "- {pool: api, limits: {body_size: 5}}",
            41,
            """
            .limits.body_size: must be unlimited or a size such as 512B, 64KiB, 1MiB or 1GiB, got 5; add a unit, such \
            as 5B
            """
        ),
        errorCase(
            "- {pool: api, timeouts: {connect: 1s}}",
            32,
            ".timeouts.connect: unknown key; known keys are response, idle, body, tunnel, request, attempt"
        ),
        errorCase(
            "- {pool: api, upgrades: h2c}",
            31,
            ".upgrades: an upgrade to h2c would let later requests bypass the routes; remove it"
        ),
        errorCase("- {pool: api, upgrades: [a/1, A/1]}", 37, #".upgrades[1]: "A/1" is listed twice; keep one"#),
        errorCase("- {pool: api, upgrades: [off]}", 32, ".upgrades[0]: must be a protocol such as websocket, got off"),
        errorCase(
            "- {pool: api, upgrades: []}",
            31,
            ".upgrades: must be a list of protocols such as websocket, got an empty list"
        ),
        errorCase("- {pool: api, upgrades: a b}", 31, #".upgrades: must be a protocol such as websocket, got "a b""#),
    ]

    static let bodies: [ErrorCase] = [
        errorCase(
            "- {pool: api, match: {body: {json_pointer: a, equals: b}}}",
            50,
            ".match.body.json_pointer: must be a JSON pointer such as /user/plan, got a; a pointer must begin with /"
        ),
        errorCase(
            "- {pool: api, match: {body: {json_pointer: /a~b, equals: b}}}",
            50,
            """
            .match.body.json_pointer: must be a JSON pointer such as /user/plan, got "/a~b"; write ~0 for ~ and ~1 for \
            / within a name
            """
        ),
        errorCase(
            "- {pool: api, match: {body: {json_pointer: /a}}}",
            35,
            ".match.body: must have exactly one of 'equals', 'prefix', 'regex' and 'present'"
        ),
        errorCase(
            "- {pool: api, match: {body: {equals: a}}}",
            44,
            ".match.body.equals: needs 'json_pointer' or 'form_field'; only 'regex' can match the whole body"
        ),
        errorCase(
            "- {pool: api, match: {body: {regex: \"(\"}}}",
            43,
            ".match.body.regex: must be a regular expression (PCRE2): missing closing parenthesis"
        ),
        errorCase(
            "- {pool: api, match: {body: {regex: a, limit: 2MiB}}}",
            53,
            ".match.body.limit: must be 1B to 1MiB, got 2MiB"
        ),
    ]
}
