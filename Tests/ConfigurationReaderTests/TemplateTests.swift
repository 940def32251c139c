import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct TemplateTests {
    @Test func variablesAreParsed() {
        let template = Template("a ${client_ip}:${client_port|0}${header:X-A|x|y}${1}${query:a b}!")
        #expect(
            template.parts == [
                .text("a "), .value(.clientAddress, fallback: ""), .text(":"), .value(.clientPort, fallback: "0"),
                .value(.header("x-a"), fallback: "x|y"), .value(.group(1), fallback: ""),
                .value(.parameter("a b"), fallback: ""), .text("!"),
            ]
        )
        #expect(template.hasVariables && template.unknownVariableNames == [])
    }

    @Test(arguments: [
        "", "$", "${", "$host", "{host}", "$ {host}", "${host", "$$", "%{host}", "a}b", "\\$", "${}", "${hots}", "${0}",
        "${100}", "${header:}", "${header:a b}", "${ host }", "${HOST}",
    ])
    func otherTextIsLiteral(text: String) {
        let template = Template(text)
        #expect(template.parts == (text.isEmpty ? [] : [.text(text)]) && !template.hasVariables)
    }

    private func warnings(_ route: String) throws -> [String] {
        var warnings: [String] = []
        _ = try Configuration.load(
            yaml: Sample.routes("- {\(route)}"),
            file: "apus.yaml",
            checkRegex: { _ in nil },
            warn: { warnings.append($0.description) }
        )
        return warnings
    }

    @Test(arguments: [
        (
            #"request_headers: {set: {x-a: "${hots}"}}, pool: api"#,
            #""${hots}" is not a known variable and is taken literally; did you mean "host"?"#
        ),
        (
            "request_headers: {set: {x-a: $remote_addr}}, pool: api",
            #""$remote_addr" is taken literally; write ${client_ip}"#
        ),
        ("response_headers: {add: {x-a: [b, $http_x_b]}}, pool: api", "write ${header:x-b}"),
        ("redirect: {path: /new/$1}", "write ${1}"),
        ("match: {path_regex: /a/(.*)}, rewrite: {path: /b/$1}, pool: api", "write ${1}"),
        (#"request_headers: {set: {x-a: "%[src]"}}, pool: api"#, "write ${client_ip}"),
        (#"request_headers: {set: {x-a: "%[req.hdr(User-Agent)]"}}, pool: api"#, "write ${header:User-Agent}"),
        (#"respond: {headers: {x-a: "$cookie_id"}}"#, "write ${cookie:id}"),
        (#"rewrite: {path: "/${1}"}, pool: api"#, "add one with groups"),
    ])
    func misspelledVariablesWarn(route: String, expected: String) throws {
        let found = try warnings(route)
        #expect(found.count == 1 && found[0].hasSuffix(expected), "\(found)")
    }

    @Test(arguments: [
        "respond: {body: \"It costs $1 or US$20, 100%\"}", #"respond: {body: "${host|x} ${path}"}"#,
        #"redirect: {host: "${host}", path: "${path}"}"#,
        #"match: {path_regex: "/(a)"}, rewrite: {path: "/${1}"}, pool: api"#,
        #"rewrite: {host: "${header:x-a}.internal:80"}, pool: api"#,
        "request_headers: {set: {x-a: $5}, remove: [x-b]}, pool: api",
    ])
    func validTemplatesDoNotWarn(route: String) throws {
        #expect(try warnings(route) == [])
    }

    @Test func aHostTemplateCannotBeAURL() {
        let yaml = Sample.routes(#"- {redirect: {host: "https://${host}"}}"#)
        #expect(failures(of: yaml).first?.contains("omit the scheme and path") == true)
    }

    @Test func theNumberOfVariablesIsLimited() throws {
        let body = String(repeating: "${host}", count: 64)
        _ = try load(Sample.routes("- {respond: {body: \"\(body)\"}}"))
        #expect(failures(of: Sample.routes("- {respond: {body: \"\(body)${host}\"}}")).count == 1)
    }
}
