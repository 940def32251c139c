import HTTPWire
import TestSupport
import Testing

@Suite("Proxy cookie edits")
struct CookieEditTests {
    private static let tag = "apus1.AAAAAAAAAAAAAAAA~"

    private func cookies(_ lines: String..., untag: Bool = false, name: String = "apus") throws -> [String] {
        let headers = lines.map { $0 + "\r\n" }.joined()
        let head = try #require(ParsedHead(request: "GET / HTTP/1.1\r\nHost: a\r\n\(headers)\r\n"))
        let name = GuardedBytes(latin1(name))
        return try withExtendedLifetime(name) {
            let written = head.rewrittenRequest(cookie: untag ? .untag(name.bytes) : .remove(name.bytes))
            return try #require(ParsedHead(request: written)).headers.filter { $0[0].lowercased() == "cookie" }.map {
                $0[1]
            }
        }
    }

    @Test("all cookies with the name are removed, as are headers left empty")
    func remove() throws {
        #expect(try cookies("Cookie: apus=1") == [])
        #expect(try cookies("Cookie: a=1; apus=2; b=3") == ["a=1; b=3"])
        #expect(try cookies("Cookie: apus=1;apus=2;a=1;b=2") == ["a=1; b=2"])
        #expect(try cookies("Cookie: a=1", "cookie:apus=2", "COOKIE: b=3; apus") == ["a=1", "b=3"])
        #expect(try cookies("Cookie: Apus=1; xapus=2; apusx=3; a=apus=4") == ["Apus=1; xapus=2; apusx=3; a=apus=4"])
        #expect(try cookies("Cookie: ;; ; apus=1 ;") == [])
    }

    @Test("a second proxy cookie is removed with or without another edit")
    func second() throws {
        let cookies = "s=\(Self.tag)1; own=2; b=3"
        let head = try #require(ParsedHead(request: "GET / HTTP/1.1\r\nHost: a\r\nCookie: \(cookies)\r\n\r\n"))
        let name = GuardedBytes(latin1("s"))
        try withExtendedLifetime(name) {
            for (edit, left) in [
                (CookieEdit.none, "s=\(Self.tag)1; b=3"), (.untag(name.bytes), "s=1; b=3"),
                (.remove(name.bytes), "b=3"),
            ] {
                let written = try #require(ParsedHead(request: head.rewrittenRequest(cookie: edit, ownCookie: "own")))
                #expect(written.headers.filter { $0[0] == "Cookie" } == [["Cookie", left]])
            }
        }
    }

    @Test("a route's Cookie header edits take precedence", arguments: [true, false])
    func routes(untag: Bool) throws {
        let name = GuardedBytes(latin1("apus"))
        let head = try #require(ParsedHead(request: "GET / HTTP/1.1\r\nHost: a\r\nCookie: a=1; apus=x; b=2\r\n\r\n"))
        for lines in [[], [(name: "Cookie", value: "own=1")]] {
            let changes = UpstreamRequestChanges(
                headers: HeaderEdits(droppedNames: ["cookie"], lines: lines),
                host: nil,
                path: nil
            )
            let written = withExtendedLifetime(name) {
                head.rewrittenRequest(cookie: untag ? .untag(name.bytes) : .remove(name.bytes), changes: changes)
            }
            let headers = try #require(ParsedHead(request: written)).headers
            #expect(headers.filter { $0[0].lowercased() == "cookie" }.map { $0[1] } == lines.map(\.value))
        }
    }

    @Test("the application's cookie loses its tag and nothing else")
    func untag() throws {
        #expect(try cookies("Cookie: apus=\(Self.tag)abc; b=\(Self.tag)x", untag: true) == ["apus=abc; b=\(Self.tag)x"])
        #expect(try cookies(#"Cookie: apus=\#(Self.tag)"q=1""#, untag: true) == [#"apus="q=1""#])
        #expect(try cookies(#"Cookie: apus="\#(Self.tag)q"; b=1"#, untag: true) == [#"apus="q"; b=1"#])
        #expect(try cookies("Cookie: apus =\(Self.tag)abc", untag: true) == ["apus =abc"])
        #expect(try cookies("Cookie: apus = \(Self.tag)abc; b = c", untag: true) == ["apus = abc; b = c"])
        for value in [
            "", "abc", "\"abc\"", "\"", "apus1.AAAA~abc", "apus1.AAAAAAAAAAAAAA*A~abc", "apus2.AAAAAAAAAAAAAAAA~abc",
        ] {
            #expect(try cookies("Cookie: apus=\(value)", untag: true) == ["apus=\(value)"])
        }
    }

    @Test("the named Set-Cookie is tagged unless it deletes the cookie")
    func tagging() throws {
        func tagged(_ lines: String...) -> String? {
            let head = "HTTP/1.1 200 OK\r\n" + lines.map { $0 + "\r\n" }.joined() + "\r\n"
            let guarded = GuardedBytes(latin1(head))
            return withExtendedLifetime(guarded) {
                StickyCookieBackendTag.taggingSetCookieHeaders(
                    with: latin1(Self.tag),
                    cookieName: latin1("sid"),
                    in: guarded.bytes
                ).map {
                    text($0)
                }
            }
        }
        #expect(
            tagged("Set-Cookie: sid=abc; Path=/") == "HTTP/1.1 200 OK\r\nSet-Cookie: sid=\(Self.tag)abc; Path=/\r\n\r\n"
        )
        #expect(
            tagged("set-cookie:sid=1", "X: sid=2", "Set-Cookie: other=3", "Set-Cookie:  sid=4")
                == "HTTP/1.1 200 OK\r\nset-cookie:sid=\(Self.tag)1\r\nX: sid=2\r\nSet-Cookie: other=3\r\n"
                + "Set-Cookie:  sid=\(Self.tag)4\r\n\r\n"
        )
        for (line, value) in [
            (#"Set-Cookie: sid="abc"; Path=/"#, #"Set-Cookie: sid="\#(Self.tag)abc"; Path=/"#),
            ("Set-Cookie: sid =abc", "Set-Cookie: sid =\(Self.tag)abc"),
            ("Set-Cookie:\tsid = abc;", "Set-Cookie:\tsid = \(Self.tag)abc;"),
        ] {
            #expect(tagged(line) == "HTTP/1.1 200 OK\r\n\(value)\r\n\r\n")
        }
        for line in [
            "Set-Cookie: sid=\"\"; Max-Age=0", "Set-Cookie: sid = ;x", "Set-Cookie: x; sid=1",
            "Set-Cookie: sid=; Max-Age=0", "Set-Cookie: sid=", "Set-Cookie: sid", "Set-Cookie: xsid=1",
            "Set-Cookie: Sid=1", "Cookie: sid=1",
        ] {
            #expect(tagged(line) == nil, "\(line)")
        }
    }

    private static let pieces = ["apus", "=", ";", "; ", " ", "a", "\t", "\"", tag, ",", "apus=1"]

    @Test("Cookie headers of any form are edited within the bound and leave a valid head")
    func removalFuzz() async throws {
        try await checkProperty(3_000) { generator in
            let value = generator.text(of: Self.pieces, below: 14)
            // Pairs with other names remain, in order.
            let pairs = "\(value);\(value)".split(separator: ";").map { $0.trimmed }.filter { !$0.isEmpty }
            let others = pairs.filter { $0.prefix { $0 != "=" }.trimmed != "apus" }
            let left = try cookies("Cookie:\(value)", "cookie:apus;\(value)")
            try #require(
                left.flatMap { $0.split(separator: ";").map { $0.trimmed } } == others,
                "\(value.debugDescription)"
            )
        }
    }

    @Test("tagging and untagging a cookie restores its value")
    func tagFuzz() async throws {
        let signs = ["a", "=", " ", "\t", "\"", ",", "%", "apus1.", "~", Self.tag]
        try await checkProperty(3_000) { generator in
            let value = generator.text(of: signs, below: 8)
            let head = latin1("HTTP/1.1 200 OK\r\nSet-Cookie: apus=\(value); Path=/\r\n\r\n")
            guard
                let tagged = head.withUnsafeBytes({
                    StickyCookieBackendTag.taggingSetCookieHeaders(
                        with: latin1(Self.tag),
                        cookieName: latin1("apus"),
                        in: $0
                    )
                }
                )
            else { return }
            // A browser returns the trimmed value between the = and the semicolon.
            let sent = String(text(tagged).components(between: "apus=", and: ";").trimmed)
            let untagged = try cookies("Cookie: b=1; apus=\(sent)", untag: true)
            try #require(untagged == ["b=1; apus=\(value.trimmed)"], "\(value.debugDescription)")
        }
    }
}

extension StringProtocol {
    /// Without spaces and tabs around it.
    fileprivate var trimmed: String {
        var text = self.drop { $0 == " " || $0 == "\t" }
        while let last = text.last, last == " " || last == "\t" { text = text.dropLast() }
        return String(text)
    }

    /// The substring between two delimiters.
    fileprivate func components(between start: String, and end: Character) -> String {
        guard let start = self.firstRange(of: start) else { return "" }
        return String(self[start.upperBound...].prefix { $0 != end })
    }
}
