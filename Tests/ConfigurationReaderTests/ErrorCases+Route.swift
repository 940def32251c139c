extension ErrorMessageTests {
    static let routes: [ErrorCase] = [
        ErrorCase(
            Sample.routes("- pool: apj"),
            "8:15",
            #"listeners.web.routes[0].pool: no pool is named "apj"; did you mean "api"?"#
        ),
        ErrorCase(
            Sample.routes("- pool: shop"),
            "8:15",
            #"listeners.web.routes[0].pool: no pool is named "shop"; pools are api"#
        ),
        ErrorCase(
            Sample.routes("- match: {}"),
            "8:9",
            """
            listeners.web.routes[0].pool: required key is missing; the route's target, unless it has 'pools', \
            'redirect', 'respond' or 'files'
            """
        ),
        ErrorCase(
            Sample.routes("- pool: [api]"),
            "8:15",
            "listeners.web.routes[0].pool: must be the name of a pool, got a list"
        ),
        ErrorCase(
            Sample.routes("- files: /"),
            "8:16",
            "listeners.web.routes[0].files: would expose all files on the host; name the directory to serve"
        ),
        ErrorCase(
            Sample.routes("- files: www"),
            "8:16",
            "listeners.web.routes[0].files: must be the absolute path of a directory, got www"
        ),
        ErrorCase(
            Sample.routes("- files: {directory: /srv, try: [index.html]}"),
            "8:40",
            """
            listeners.web.routes[0].files.try[0]: must be a path below the directory such as ${path}, ${path}.html or \
            /index.html, got index.html
            """
        ),
        ErrorCase(
            Sample.routes("- {files: /srv, mirror: {pool: api}}"),
            "8:31",
            "listeners.web.routes[0].mirror: has no effect with files, which uses no backend; remove it"
        ),
        ErrorCase(
            Sample.routes("- {pool: api, weight: 1}"),
            "8:21",
            """
            listeners.web.routes[0].weight: unknown key; known keys are match, pool, pools, split_key, redirect, \
            respond, files, rewrite, request_headers, response_headers, mirror, timeouts, limits, retries, \
            rate_limit, client_limit, upgrades, traces, ban, access_log, queue_priority, protected_files, fastcgi, \
            error_pages, intercept_errors, compression, cache, rewrite_back, \
            response_rules, basic_auth, forward_auth, openid, jwt, cors, request_id
            """
        ),
        ErrorCase(
            Sample.routes("- api"),
            "8:9",
            """
            listeners.web.routes[0]: must be a mapping with the keys match, pool, pools, split_key, redirect, \
            respond, files, rewrite, request_headers, response_headers, mirror, timeouts, limits, retries, \
            rate_limit, client_limit, upgrades, traces, ban, access_log, queue_priority, protected_files, fastcgi, \
            error_pages, intercept_errors, compression, cache, rewrite_back, \
            response_rules, basic_auth, forward_auth, openid, jwt, cors, request_id, got api
            """
        ),
        ErrorCase(
            Sample.routes("- pool: api", "- {match: {path: /a}, pool: api}"),
            "9:9",
            """
            listeners.web.routes[1]: never matches, because listeners.web.routes[0] matches every request; move \
            that route to the end
            """
        ),
        ErrorCase(
            Sample.routes("- {match: {}, pool: api}", "- pool: api"),
            "9:9",
            """
            listeners.web.routes[1]: never matches, because listeners.web.routes[0] matches every request; move \
            that route to the end
            """
        ),
        ErrorCase(
            Sample.routes("- {match: {path: /a, path_prefix: /b}, pool: api}"),
            "8:17",
            "listeners.web.routes[0].match: path and path_prefix are mutually exclusive; keep one"
        ),
        ErrorCase(
            Sample.routes("- {match: {path: a}, pool: api}"),
            "8:24",
            "listeners.web.routes[0].match.path: must be a path such as /v1, got a; a path must begin with /"
        ),
        ErrorCase(
            Sample.routes("- {match: {path: /a?b=1}, pool: api}"),
            "8:24",
            """
            listeners.web.routes[0].match.path: must be a path such as /v1, got "/a?b=1"; a path cannot contain \
            ? or #; use 'query' for parameters
            """
        ),
        ErrorCase(
            Sample.routes("- {match: {path_prefix: /a/../b}, pool: api}"),
            "8:31",
            """
            listeners.web.routes[0].match.path_prefix: must be a path such as /v1, got "/a/../b"; \
            routes match normalized \
            paths; write the path without . and .. segments
            """
        ),
        ErrorCase(
            Sample.routes("- {match: {path_prefix: /ä}, pool: api}"),
            "8:31",
            """
            listeners.web.routes[0].match.path_prefix: must be a path such as /v1, got "/ä"; percent-encode \
            spaces and non-ASCII characters
            """
        ),
        ErrorCase(
            Sample.routes("- {match: {path_regex: /a(b}, pool: api}"),
            "8:30",
            """
            listeners.web.routes[0].match.path_regex: must be a regular expression (PCRE2): missing closing \
            parenthesis
            """
        ),
        ErrorCase(
            Sample.routes(#"- {match: {path_regex: ""}, pool: api}"#),
            "8:30",
            """
            listeners.web.routes[0].match.path_regex: must be a regular expression (PCRE2), got ""; it would \
            match only an empty string
            """
        ),
        ErrorCase(
            Sample.routes("- {match: {prefix: /a}, pool: api}"),
            "8:18",
            """
            listeners.web.routes[0].match.prefix: unknown key; known keys are host, path, path_prefix, \
            path_starts_with, path_regex, methods, headers, cookies, query, maps, body, client, file_exists, pools_down
            """
        ),
        ErrorCase(
            Sample.routes("- {match: {methods: [get]}, pool: api}"),
            "8:28",
            "listeners.web.routes[0].match.methods[0]: methods are case-sensitive; write GET"
        ),
        ErrorCase(
            Sample.routes("- {match: {methods: [GET, GET]}, pool: api}"),
            "8:33",
            "listeners.web.routes[0].match.methods[1]: GET is listed twice; keep one"
        ),
        ErrorCase(
            Sample.routes("- {match: {methods: []}, pool: api}"),
            "8:27",
            "listeners.web.routes[0].match.methods: must be a list of methods, got an empty list"
        ),
        ErrorCase(
            Sample.routes(#"- {match: {methods: ["A B"]}, pool: api}"#),
            "8:28",
            #"listeners.web.routes[0].match.methods[0]: must be a method such as GET, got "A B"; write a list: ["A", "B"]"#
        ),
        ErrorCase(
            Sample.routes("- {match: {methods: {a: b}}, pool: api}"),
            "8:27",
            "listeners.web.routes[0].match.methods: must be a method such as GET, got a mapping"
        ),
        ErrorCase(
            Sample.routes(#"- {match: {headers: {"a b": c}}, pool: api}"#),
            "8:28",
            "listeners.web.routes[0].match.headers.a b: not a valid header name; use letters, digits and -"
        ),
        ErrorCase(
            Sample.routes("- {match: {headers: {a: b, A: c}}, pool: api}"),
            "8:34",
            "listeners.web.routes[0].match.headers.A: the name is given twice, ignoring case; keep one"
        ),
        ErrorCase(
            Sample.routes("- {match: {headers: [a]}, pool: api}"),
            "8:27",
            "listeners.web.routes[0].match.headers: must be a mapping of header names and values, got a list"
        ),
        ErrorCase(
            Sample.routes("- {match: {headers: {a: }}, pool: api}"),
            "8:31",
            """
            listeners.web.routes[0].match.headers.a: must be a value, or one of exact, prefix, regex and \
            present, got nothing
            """
        ),
        ErrorCase(
            Sample.routes("- {match: {headers: {a: {prefix: b, exact: c}}}, pool: api}"),
            "8:31",
            "listeners.web.routes[0].match.headers.a: must have exactly one of 'exact', 'prefix', 'regex' and 'present'"
        ),
        ErrorCase(
            Sample.routes("- {match: {headers: {a: {prefx: b}}}, pool: api}"),
            "8:32",
            #"listeners.web.routes[0].match.headers.a.prefx: unknown key; did you mean "prefix"?"#
        ),
        ErrorCase(
            Sample.routes(#"- {match: {headers: {a: {prefix: ""}}}, pool: api}"#),
            "8:40",
            "listeners.web.routes[0].match.headers.a.prefix: must not be empty; {present: true} matches any value"
        ),
        ErrorCase(
            Sample.routes("- {match: {headers: {a: {present: 1}}}, pool: api}"),
            "8:41",
            "listeners.web.routes[0].match.headers.a.present: must be true or false, got 1"
        ),
        ErrorCase(
            Sample.routes(#"- {match: {headers: {a: {regex: "("}}}, pool: api}"#),
            "8:39",
            """
            listeners.web.routes[0].match.headers.a.regex: must be a regular expression (PCRE2): missing closing\
             parenthesis
            """
        ),
        ErrorCase(
            Sample.routes("- {match: {query: {a: \"\\n\"}}, pool: api}"),
            "8:29",
            """
            listeners.web.routes[0].match.query.a: never matches, because requests have no control characters in\
             values; remove them
            """
        ),
        ErrorCase(
            Sample.routes(#"- {match: {cookies: {"a=b": c}}, pool: api}"#),
            "8:28",
            "listeners.web.routes[0].match.cookies.a=b: not a valid cookie name; use letters, digits and -"
        ),
        ErrorCase(
            Sample.routes(#"- {match: {query: {"": c}}, pool: api}"#),
            "8:26",
            "listeners.web.routes[0].match.query.: not a valid parameter name; use letters, digits and -"
        ),
        ErrorCase(
            Sample.routes("- {match: {query: {a: " + String(repeating: "b", count: 4_097) + "}}, pool: api}"),
            "8:29",
            "listeners.web.routes[0].match.query.a: must be at most 4096 bytes long, got 4097"
        ),
    ]

    static let hosts: [ErrorCase] = [
        ErrorCase(
            Sample.routes("- {match: {host: api.example:80}, pool: api}"),
            "8:24",
            """
            listeners.web.routes[0].match.host: must be a host such as api.example.com or "*.example.com", got \
            "api.example:80"; leave the port out; requests match on any port
            """
        ),
        ErrorCase(
            Sample.routes(#"- {match: {host: "*"}, pool: api}"#),
            "8:24",
            """
            listeners.web.routes[0].match.host: must be a host such as api.example.com or "*.example.com", got \
            "*"; omit 'host' to match every host
            """
        ),
        ErrorCase(
            Sample.routes(#"- {match: {host: "a.*.b"}, pool: api}"#),
            "8:24",
            """
            listeners.web.routes[0].match.host: must be a host such as api.example.com or "*.example.com", got \
            "a.*.b"; * is allowed only at the beginning, as in "*.example.com"
            """
        ),
        ErrorCase(
            Sample.routes(#"- {match: {host: "*."}, pool: api}"#),
            "8:24",
            """
            listeners.web.routes[0].match.host: must be a host such as api.example.com or "*.example.com", got \
            "*."; remove the trailing dot
            """
        ),
        ErrorCase(
            Sample.routes("- {match: {host: http://a}, pool: api}"),
            "8:24",
            """
            listeners.web.routes[0].match.host: must be a host such as api.example.com or "*.example.com", got \
            "http://a"; remove the URL scheme and path
            """
        ),
        ErrorCase(
            Sample.routes("- {match: {host: a.}, pool: api}"),
            "8:24",
            """
            listeners.web.routes[0].match.host: must be a host such as api.example.com or "*.example.com", got \
            a.; remove the trailing dot
            """
        ),
        ErrorCase(
            Sample.routes("- {match: {host: ä.example}, pool: api}"),
            "8:24",
            """
            listeners.web.routes[0].match.host: must be a host such as api.example.com or "*.example.com", got \
            "ä.example"; write an international name in its xn-- form
            """
        ),
        ErrorCase(
            Sample.routes("- {match: {host: a..b}, pool: api}"),
            "8:24",
            """
            listeners.web.routes[0].match.host: must be a host such as api.example.com or "*.example.com", got \
            a..b; use only letters, digits, '-' and '.'
            """
        ),
        ErrorCase(
            Sample.routes(#"- {match: {host: "[::1]:80"}, pool: api}"#),
            "8:24",
            """
            listeners.web.routes[0].match.host: must be a host such as api.example.com or "*.example.com", got \
            "[::1]:80"; leave the port out; requests match on any port
            """
        ),
        ErrorCase(
            Sample.routes(#"- {match: {host: "[::x]"}, pool: api}"#),
            "8:24",
            """
            listeners.web.routes[0].match.host: must be a host such as api.example.com or "*.example.com", got \
            "[::x]"; invalid IPv6 address
            """
        ),
        ErrorCase(
            Sample.routes("- {match: {host: []}, pool: api}"),
            "8:24",
            "listeners.web.routes[0].match.host: must be a list of hosts, got an empty list"
        ),
        ErrorCase(
            Sample.routes("- {match: {host: [a, A]}, pool: api}"),
            "8:28",
            "listeners.web.routes[0].match.host[1]: A is listed twice; keep one"
        ),
    ]
}
