import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("Response settings")
struct ResponseSettingsTests {
    private func responseSettings(_ lines: String...) throws -> ResponseSettings {
        let text = lines.map { "    \($0)\n" }.joined()
        return try #require(try load(Sample.listener() + text).listeners.first?.responseSettings)
    }

    @Test("the extension sets an error page's format, and exact statuses come first")
    func pages() throws {
        let settings = try responseSettings(
            "error_pages: {5xx: [/a.html, /a.JSON], 503: /b.htm, 404: /c.txt, 4xx: /d.http}",
            "intercept_errors: [5xx, 404]"
        )
        let expected: [(ClosedRange<Int>, ResponseSettings.ErrorPage.Format, String)] = [
            (503...503, .html, "/b.htm"), (404...404, .txt, "/c.txt"), (500...599, .html, "/a.html"),
            (500...599, .json, "/a.JSON"), (400...499, .http, "/d.http"),
        ]
        #expect(settings.errorPages == expected.map { .init(statuses: $0, format: $1, filePath: $2) })
        #expect(settings.interceptedStatuses == [500...599, 404...404])
        #expect(try self.responseSettings("intercept_errors: off").interceptedStatuses == [])
        #expect(try self.responseSettings("intercept_errors: 5xx").interceptedStatuses == [500...599])
    }

    @Test("error page files are validated")
    func files() throws {
        var files: [ReferencedFile] = []
        _ = try Configuration.load(
            yaml: Sample.listener("error_pages: {404: /a.html}"),
            file: "apus.yaml",
            checkRegex: { _ in nil },
            checkFile: {
                files.append($0)
                return []
            }
        )
        #expect(files == [.errorPage("/a.html")])
    }

    @Test("compression is a boolean or a mapping")
    func compression() throws {
        #expect(try responseSettings("compression: true").compression == .init())
        #expect(try responseSettings("compression: off").compression?.isEnabled == false)
        #expect(try responseSettings().compression == nil)
        let own = try responseSettings(
            "compression: {encodings: gzip, types: [text/*, Application/JSON], min_size: 0B, level: 9}"
        )
        #expect(
            own.compression
                == .init(encodings: [.gzip], mediaTypes: ["text/*", "application/json"], minResponseBytes: 0, level: 9)
        )
        #expect(try responseSettings("compression: {types: \"*/*\"}").compression?.mediaTypes == ["*"])
    }

    @Test("rewrite_back is a boolean or a mapping of replacements")
    func rewriteBack() throws {
        #expect(try responseSettings("rewrite_back: true").reverseRewrite == .init(scope: .all))
        #expect(try responseSettings("rewrite_back: false").reverseRewrite == .init(scope: .nothing))
        let texts = try responseSettings(
            "rewrite_back: {locations: {\"http://a/\": /b/}, cookie_paths: {/: /b}, cookie_domains: {a: \"\"}}"
        )
        let expected = ResponseSettings.ReverseRewrite(
            locations: [.init(from: "http://a/", to: "/b/")],
            cookiePaths: [.init(from: "/", to: "/b")],
            cookieDomains: [.init(from: "a", to: "")]
        )
        #expect(texts.reverseRewrite == expected)
    }

    @Test("a route inherits unset values from its listener")
    func inheritance() throws {
        let yaml = Sample.routes("- {pool: api, error_pages: {5xx: /b.html}, compression: false}")
            .replacing("    routes:", with: "    error_pages: {503: /a.html}\n    rewrite_back: true\n    routes:")
        let listener = try #require(try load(yaml).listeners.first)
        let settings = try #require(listener.routes.first).responseSettings.inheriting(from: listener.responseSettings)
        #expect(settings.errorPages.map(\.filePath) == ["/b.html", "/a.html"])
        #expect(settings.compression?.isEnabled == false && settings.reverseRewrite?.scope == .all)
    }

    @Test(
        "errors include a remedy",
        arguments: [
            (
                "error_pages: {200: /a.html}",
                "error_pages.200: the key must be a status 400 to 599, or a class or range such as 5xx or 500-504"
            ),
            ("error_pages: {404: a.html}", "error_pages.404: must be the absolute path of a file, got a.html"),
            (
                "error_pages: {404: /a.php}",
                "error_pages.404: unknown error page format; rename the file so that it ends in .html, .json, .txt or "
                    + ".http"
            ),
            (
                "error_pages: {404: [/a.html, /b.htm]}",
                "error_pages.404[1]: is the second .html file for this status; keep one"
            ),
            (
                "intercept_errors: 302",
                "intercept_errors: must be a status 400 to 599, or a class or range such as 5xx or 500-504, got 302"
            ),
            (
                "compression: {types: text/html;charset=utf-8}",
                "compression.types: must be a media type such as application/json or text/*, got \"text/html;charset=utf-8\"; "
                    + "leave charset and other parameters out"
            ),
            ("compression: {level: 10}", "compression.level: must be 1 to 9, got 10"),
            (
                "rewrite_back: {locations: {a: \"b c\"}}",
                "rewrite_back.locations.a: the value and its replacement must be visible ASCII without spaces or "
                    + "semicolons; encode the rest"
            ),
        ]
    )
    func reportsErrors(line: String, message: String) {
        let found = failures(of: Sample.listener(line))
        #expect(found.count == 1 && found.first?.hasSuffix("listeners.web.\(message)") == true, "\(found)")
    }

    @Test(
        "local responses support at most error pages and response rules",
        arguments: ResponseSettings.configurationKeys
    )
    func localResponses(key: String) {
        let value =
            [
                "error_pages": "{404: /a.html}", "intercept_errors": "404", "response_rules": "[{status: 404}]",
            ][key] ?? "true"
        let respond = failures(of: Sample.routes("- {respond: {status: 404}, \(key): \(value)}"))
        #expect(respond.isEmpty == ["error_pages", "response_rules"].contains(key))
        #expect(
            failures(of: Sample.routes("- {redirect: {scheme: https}, \(key): \(value)}")).count
                == (key == "response_rules" ? 0 : 1)
        )
        let files = ["redirect: {path: /}", "respond: {status: 410}"].map {
            failures(of: Sample.routes("- {files: /srv, \($0), \(key): \(value)}")).count
        }
        #expect(files[0] == files[1])
        let stream = Sample.listener("protocol: tcp", "\(key): \(value)")
        #expect(failures(of: stream).count == 1)
    }
}
