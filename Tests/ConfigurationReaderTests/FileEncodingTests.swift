import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// Files as editors, word processors and Windows save them.
@Suite struct FileEncodingTests {
    private static let text = Sample.root("node: {name: lb-1} # é")

    private func load(bytes: [UInt8]) throws(ConfigurationErrors) -> Configuration {
        try Configuration.load(bytes: bytes, file: "apus.yaml") { _ in nil }
    }

    private static func units(_ text: String, isBigEndian: Bool) -> [UInt8] {
        text.utf16.flatMap { isBigEndian ? [UInt8($0 >> 8), UInt8($0 & 0xFF)] : [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
    }

    @Test(arguments: [true, false], ["", "\u{FEFF}"])
    func utf16IsDecoded(isBigEndian: Bool, mark: String) throws {
        let bytes = Self.units(mark + Self.text, isBigEndian: isBigEndian)
        #expect(try load(bytes: bytes) == load(bytes: Array(Self.text.utf8)))
    }

    @Test func invalidUTF16IsReported() {
        let message = "apus.yaml:1:1: error: is not UTF-8 text; save the file as UTF-8"
        for end in [[0x20], [0x00, 0xD8]] as [[UInt8]] {
            do throws(ConfigurationErrors) {
                _ = try load(bytes: Self.units("\u{FEFF}" + Self.text, isBigEndian: false) + end)
                Issue.record("broken, and loaded")
            } catch {
                #expect(error.description == message)
            }
        }
    }

    @Test(arguments: [[0xFF, 0xFE], [0xFE, 0xFF]] as [[UInt8]])
    func aLoneUTF16BOMIsAnEmptyFile(mark: [UInt8]) {
        #expect(throws: ConfigurationErrors.self) { try load(bytes: mark) }
        do throws(ConfigurationErrors) { _ = try load(bytes: mark) } catch {
            #expect(error.description.contains("is empty"))
        }
    }

    @Test(arguments: ["\r\n", "\r", "\n"])
    func lineEndsAndAMissingLastOneMakeNoDifference(lineEnd: String) throws {
        let text = Self.text.split(separator: "\n").joined(separator: lineEnd)
        #expect(try load(bytes: Array(text.utf8)) == load(bytes: Array(Self.text.utf8)))
    }

    @Test(arguments: [
        ("\u{A0}\u{A0}name: lb-1", 9, 1), ("  name:\u{A0}lb-1", 9, 8), ("  name: lb-1\u{A0}", 9, 13),
        ("  name: lb\u{A0}1", 9, 11), ("  \u{A0}name: lb-1", 9, 3),
    ])
    func noBreakSpacesExplainErrors(_ line: String, _ number: Int, _ column: Int) {
        let errors = failures(of: Sample.root("node:", line))
        let explanation = "contains a no-break space (U+00A0); replace it with a space, or remove it"
        #expect(errors.contains("apus.yaml:\(number):\(column): error: \(explanation)"))
        #expect(errors.count > 1)
    }

    @Test func noBreakSpacesInTextAreText() throws {
        let yaml = Sample.routes("- respond: {body: \"a\u{A0}b\"} # x:\u{A0}y")
        #expect(failures(of: yaml) == [])
        let broken = yaml + "drain: {notice: 5}\n"
        #expect(failures(of: broken).count == 1)
    }

    @Test func curlyQuotesAreReported() throws {
        #expect(
            failures(of: Sample.root("node: {name: “lb-1”}")).last
                == "apus.yaml:8:14: error: “ is a curly quote, which YAML treats as text; type \""
        )
        var warnings: [String] = []
        _ = try Configuration.load(
            yaml: Sample.routes("- {match: {headers: {a: “1”}}, pool: api}"),
            file: "apus.yaml",
            checkRegex: { _ in nil },
            warn: { warnings.append($0.description) }
        )
        #expect(
            warnings == [
                "apus.yaml:8:31: warning: listeners.web.routes[0].match.headers.a: "
                    + "the curly quotes are part of the value; use \" to quote it"
            ]
        )
    }

    @Test(arguments: [
        (#"{"a":"\ud83d\uDED2"}"#, "\u{1F6D2}"), (#"{"a":"\\ud83d\/\""}"#, #"\ud83d/""#),
        (#"{"a":"\ud83dx"}"#, "\u{FFFD}x"),
        ("\t{\"a\"\n:\t\"x\"}\n\t", "x"), ("{\"a\":\"\u{7F} \u{85} \u{2028}\"}", "\u{7F} \u{85} \u{2028}"),
        (#"{a: '"\ud83d"'}"#, #""\ud83d""#),
    ])
    func jsonStringsKeepTheirValue(text: String, value: String) throws {
        #expect(try YAMLDocument.read(Array(text.utf8), file: "a")?["a"]?.text == value)
        let list = #"[{"targets": ["192.0.2.1:80"], "labels": \#(text)}]"#
        #expect(try BackendListEntry.parseList(bytes: Array(list.utf8), file: "a").count == 1)
    }

    @Test(arguments: [("\n", "a\r\n\r\nb"), ("\r\n", "a\n\nb"), (" \n", "a"), ("\r", "a\r"), ("\r\r\n", "")])
    func rawResponseHeadersEndAtTheFirstBlankLine(lineEnd: String, body: String) throws {
        let text = ["", "HTTP/1.0 200 OK", "Content-Type:\ttext/plain", "", body].joined(separator: lineEnd)
        let file = try #require(RawHTTPResponseFile(text))
        #expect(file.headers.map { "\($0.name)=\($0.value)" } == ["content-type=text/plain"])
        #expect(file.body == body)
    }

    @Test func leadingSpaceInASecretFileIsReported() {
        struct IndentedSecret: ConfigurationEnvironment {
            func readFile(at path: String) throws(ConfigurationFileReadError) -> [UInt8] { Array(" secret\n".utf8) }
            func paths(matching pattern: String) -> [String] { [] }
            func canonicalPath(of path: String) -> String { path }
            func environmentVariable(_ name: String) -> String? { nil }
        }
        var warnings: [String] = []
        _ = try? Configuration.load(
            yaml: Sample.routes(#"- respond: {body: "${file:/a}"}"#),
            file: "apus.yaml",
            environment: IndentedSecret(),
            checkRegex: { _ in nil },
            warn: { warnings.append($0.description) }
        )
        #expect(warnings.contains { $0.contains("/a starts with a space") })
    }
}
