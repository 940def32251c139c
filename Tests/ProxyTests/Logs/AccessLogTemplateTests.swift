import Base
import HTTPWire
import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Proxy
@testable import Routing

@Suite("Access log templates", .sockets, DedicatedThreadsTrait.cpuBound) struct AccessLogTemplateTests {
    /// Renders a template for a request.
    ///
    /// `head` is nil for a request that was rejected unparsed.
    private func line(
        _ text: String,
        _ head: String?,
        _ outcome: AccessLogResultFields = AccessLogResultFields(),
        redacts: Bool = true,
        isStdout: Bool = false,
        version: HTTPVersion = .http11
    ) throws -> String {
        let template = AccessLogTemplate(
            Template(text, isAccessLogFormat: true),
            redactor: redacts ? URLRedactor() : nil,
            isStdout: isStdout
        )
        var kept = ByteBuffer()
        template.captureConnectionFields(
            into: &kept,
            clock: Self.clock,
            millisecond: 7,
            client: "192.0.2.1",
            listener: "web",
            tls: nil
        )
        if let head {
            let isParsed: Bool? = Sample.withRequest(head) { parser, bytes in
                template.captureRequestFields(
                    into: &kept,
                    from: RequestView(parser, bytes),
                    version: version,
                    requestID: "id"
                )
                return true
            }
            try #require(isParsed == true)
        }
        var output: [UInt8] = []
        template.captureResultFields(into: &kept, from: outcome)
        template.writeLine(capturedValues: kept, into: &output)
        return String(decoding: output, as: UTF8.self)
    }

    private static let clock = WallClock.now
    private static let combined = Configuration.Log.AccessFormat.combinedText
    private static let head = "GET /a?b=c HTTP/1.1\r\nHost: a.example\r\nUser-Agent: curl/8 \"x\"\r\nX-A: \\\r\n\r\n"

    @Test func renders_the_combined_format() throws {
        let outcome = AccessLogResultFields(status: 200, byteCounts: (0, 223), headBytes: 100)
        #expect(
            try self.line(Self.combined, Self.head, outcome) == """
                192.0.2.1 - - [\(Self.clock.commonLogTimestamp)] "GET /a?b=c HTTP/1.1" 200 123 "-" "curl/8 \\x22x\\x22"

                """
        )
        let refused = AccessLogResultFields(status: 400, failureReason: .malformedRequest)
        #expect(
            try self.line(Self.combined, nil, refused)
                == "192.0.2.1 - - [\(Self.clock.commonLogTimestamp)] \"-\" 400 0 \"-\" \"-\"\n"
        )
    }

    @Test func the_request_line_has_a_minor_version() throws {
        let lines = try HTTPVersion.allCases.map { try self.line("${request} ${protocol}", Self.head, version: $0) }
        let versions = ["HTTP/1.0 HTTP/1.0", "HTTP/1.1 HTTP/1.1", "HTTP/2.0 HTTP/2", "HTTP/3.0 HTTP/3"]
        #expect(lines == versions.map { "GET /a?b=c \($0)\n" })
    }

    @Test func redacts_url_secrets_by_default() throws {
        let head = "GET /a?token=x&b=1 HTTP/1.1\r\nHost: a\r\nReferer: https://b/?code=y&state=z\r\n\r\n"
        let text = "${request} ${target} ${query} ${referer} ${header:referer} ${path}"
        let (target, referer) = ("/a?token=REDACTED&b=1", "https://b/?code=REDACTED&state=z")
        #expect(
            try self.line(text, head)
                == "GET \(target) HTTP/1.1 \(target) token=REDACTED&b=1 \(referer) \(referer) /a\n"
        )
        // An explicitly named parameter is not redacted.
        #expect(try self.line("${query:token}", head) == "x\n")
        let whole = try self.line(text, head, redacts: false)
        #expect(!whole.contains("REDACTED") && whole.contains("/a?token=x&b=1 token=x&b=1 https://b/?code=y&state=z"))
        #expect(try self.line("${query} ${referer|none}", "GET / HTTP/1.1\r\nHost: a\r\n\r\n") == "- none\n")
    }

    @Test func redacts_secrets_in_paths() throws {
        let head = "GET /a;jsessionid=x HTTP/1.1\r\nHost: a\r\nReferer: /b;jsessionid=y\r\n\r\n"
        let (text, path) = ("${target} ${path} ${referer}", "/a;jsessionid=REDACTED")
        #expect(try self.line(text, head) == "\(path) \(path) /b;jsessionid=REDACTED\n")
        #expect(try self.line(text, head, redacts: false) == "/a;jsessionid=x /a;jsessionid=x /b;jsessionid=y\n")
    }

    @Test func keeps_the_template_order() throws {
        let text =
            "${status} ${path} ${client} ${reason|fine} ${query:b} ${header:x-a} ${total_ms} ${request_id} ${header:x}"
        let outcome = AccessLogResultFields(status: 204, totalDuration: 1_002_003)
        #expect(try self.line(text, Self.head, outcome) == "204 /a 192.0.2.1 fine c \\x5c 1.002 id -\n")
    }

    @Test func renders_times_in_seconds() throws {
        let outcome = AccessLogResultFields(status: 204, totalDuration: 2_345_678_901)
        #expect(try self.line("${total_ms} ${total_s} ${sent_s}", Self.head, outcome) == "2345.678 2.345 -\n")
    }

    @Test func json_template_uses_json_escapes() throws {
        let line = try self.line(#"{"agent":"${user_agent}","a":"${header:x-a}"}"#, Self.head)
        #expect(line == #"{"agent":"curl/8 \"x\"","a":"\\"}"# + "\n")
    }

    @Test func renders_the_time_with_milliseconds() throws {
        #expect(try self.line("${time}", nil) == "\(Self.clock.rfc3339Timestamp).007Z\n")
    }

    @Test func client_headers_are_logged_as_they_were_sent() throws {
        let head =
            "GET / HTTP/1.1\r\nHost: a:81\r\nX-Forwarded-For: 1.1.1.1\r\nx-forwarded-for: b\r\nReferer: /?token=x\r\n\r\n"
        let text = "${client_header:Host} ${client_header:x-forwarded-for} ${client_header:referer} ${client_header:x}"
        #expect(try self.line(text, head) == "a:81 1.1.1.1, b /?token=REDACTED -\n")
    }

    @Test(arguments: [
        (#"{"a":"${query:a}"}"#, "B%C3%BCcher%F0%9F%91%A9", #"{"a":"Bücher👩"}"#),
        (
            #"{"a":"${query:a}"}"#, "%C3%28%C2%9B%E2%80%AE%ED%A0%80%C3",
            #"{"a":"\u00c3(\u009b\u202e\u00ed\u00a0\u0080\u00c3"}"#
        ),
        (#"${query:a} @cee: { "a\"}":"${query:a}"} ${query:a}"#, "%22", #"\x22 @cee: { "a\"}":"\""} \x22"#),
        (#"{"a":{"b":1},"c":"x:${query:a}"}"#, "%22", #"{"a":{"b":1},"c":"x:\""}"#),
        (#"{"a": ${query:a},"b":[${query:a},${status}]}"#, "-1.5", #"{"a": -1.5,"b":[-1.5,null]}"#),
        (#"{"a":${query:a}}"#, "1,%22b%22:2", #"{"a":"1,\"b\":2"}"#),
        (#"{"a":${query:a}}"#, "007", #"{"a":"007"}"#),
        (#"{"a":${query:a}}"#, "1.", #"{"a":"1."}"#),
        (#"{"a":${query:a}}"#, "true", #"{"a":true}"#),
        (#"{"a":${query:a|0},"b":${query:a|none},"c":${query:a|""}}"#, "", #"{"a":0,"b":"none","c":""}"#),
        (#"{"a":"${query:a|}","b":"${query:a}","c":${query:a|}}"#, "", #"{"a":"","b":"-","c":null}"#),
    ])
    func json_objects_stay_valid(format: String, value: String, expected: String) throws {
        #expect(try self.line(format, "GET /?a=\(value) HTTP/1.1\r\nHost: a\r\n\r\n") == expected + "\n")
    }

    @Test func escapes_spaces_in_the_user_name() throws {
        let user = AccessLogResultFields(user: "ann \"b\" \n[x] ")
        #expect(try self.line("- ${user} [", Self.head, user) == #"- ann\x20\x22b\x22\x20\x0a[x]\x20 ["# + "\n")
        #expect(try self.line("- ${user} [", Self.head) == "- - [\n")
        #expect(try self.line(#"{"user":"${user}"}"#, Self.head, user) == #"{"user":"ann \"b\" \u000a[x] "}"# + "\n")
    }

    @Test func includes_identity_headers_set_after_authentication() throws {
        let template = AccessLogTemplate(
            Template(
                "${client} ${path} ${header:x-a} ${user_agent} ${header:x-b} ${header:referer}",
                isAccessLogFormat: true
            )
        )
        let (before, names) = (IdentityHeaders(HeaderNameSet(["x-a"])), HeaderNameSet(["x-a"]))
        let after = IdentityHeaders(
            before,
            adding: names,
            IdentityHeaderLines([("X-A", Array("ann".utf8))])
        )
        var kept = ByteBuffer()
        template.captureConnectionFields(
            into: &kept,
            clock: Self.clock,
            millisecond: 7,
            client: "192.0.2.1",
            listener: "web",
            tls: nil
        )
        func line() -> String {
            var output: [UInt8] = []
            template.writeLine(capturedValues: kept, into: &output)
            return String(decoding: output, as: UTF8.self)
        }
        let head = Self.head.replacing("\r\n\r\n", with: "\r\nX-B: b\r\nReferer: /?token=x\r\n\r\n")
        _ = Sample.withRequest(head) { parser, bytes in
            template.captureRequestFields(
                into: &kept,
                from: RequestView(parser, bytes, identityHeaders: before),
                version: .http11,
                requestID: ""
            )
            #expect(line() == "192.0.2.1 /a - curl/8 \\x22x\\x22 b /?token=REDACTED\n")
            template.updateIdentityFields(&kept, RequestView(parser, bytes, identityHeaders: after))
            #expect(line() == "192.0.2.1 /a ann curl/8 \\x22x\\x22 b /?token=REDACTED\n")
        }
    }

    @Test func client_input_cannot_break_the_line() throws {
        // A decoded parameter may contain any byte.
        let head = "GET /?a=%0A%1B%5B2J%E2%80%A8%FF HTTP/1.1\r\nHost: a\r\n\r\n"
        #expect(try self.line("${query:a}", head) == #"\x0a\x1b[2J\xe2\x80\xa8\xff"# + "\n")
        #expect(try self.line("{${query:a}", head) == #"{\u000a\u001b[2J\u2028\u00ff"# + "\n")
    }

    @Test func client_input_cannot_set_a_journal_priority() throws {
        let head = "GET / HTTP/1.1\r\nHost: a\r\nUser-Agent: <0>a\r\nReferer: <b\r\n\r\n"
        #expect(try self.line("${user_agent} ${referer}", head, isStdout: true) == "\\x3c0>a <b\n")
        #expect(try self.line("${user_agent} ${referer}", head) == "<0>a <b\n")
        #expect(try self.line("<6>${user_agent}", head, isStdout: true) == "<6><0>a\n")
    }

    @Test func random_values_produce_well_formed_lines_fuzz() async throws {
        let names = [
            "header:x-a", "query:a", "cookie:c", "path", "user_agent", "request", "status", "reason|none", "total_ms",
        ]
        let values = [
            "a", "\"", "\\", " ", "\t", "%0A", "%22", "%5C", "%00", "%FF", "é", "+", "=", "\u{7F}", "12345678",
        ]
        try await checkProperty(1_000) { generator in
            func value() -> String { generator.text(of: values, below: 8) }
            let query = value().filter { $0 > " " && $0 < "\u{7F}" }
            let (field, agent, cookie) = (value(), value(), value())
            let head =
                "GET /x?a=\(query) HTTP/1.1\r\nHost: a\r\nX-A: \(field)\r\nUser-Agent: \(agent)\r\nCookie: c=\(cookie)\r\n\r\n"
            guard Sample.withRequest(head, { _, _ in true }) == true else { return }
            let shown = (0...generator.below(5)).map { _ in generator.element(names) }
            let plain = try self.line(shown.map { "[${\($0)}]" }.joined(), head)
            try #require(plain.utf8.allSatisfy { (0x20...0x7E).contains($0) || $0 == 10 }, "\(plain.debugDescription)")
            try #require(plain.utf8.firstIndex(of: 10) == plain.utf8.index(before: plain.utf8.endIndex))
            let members = shown.enumerated().map { "\"\($0)\":\"${\($1)}\"" }.joined(separator: ",")
            let json = try self.line("{\(members)}", head)
            let read = try #require(FlatJSONParser.members(of: json.utf8.dropLast()), "\(json)")
            try #require(read.count == shown.count)
            if let index = shown.firstIndex(of: "header:x-a"), !field.trimmingBlanks.isEmpty {
                try #require(read["\(index)"] == .string(field.trimmingBlanks), "\(json)")
            }
        }
    }
}

extension String {
    /// The string without surrounding whitespace, as header values are parsed.
    fileprivate var trimmingBlanks: String {
        let start = self.unicodeScalars.drop { $0 == " " || $0 == "\t" }
        let blanks = start.reversed().prefix { $0 == " " || $0 == "\t" }.count
        return String(start.dropLast(blanks))
    }
}
