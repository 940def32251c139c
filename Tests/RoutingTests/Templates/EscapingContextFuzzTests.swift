import TestSupport
import Testing

@testable import Routing

@Suite struct EscapingContextFuzzTests {
    private static let pieces = [
        "a", "/", "//", "..", "\"", "\\", "'", "<", ">", "&", "\r\n", "\0", "\u{7F}", "é", "%0A", "%", ":", "?", "#",
        "@", " ", "</script>",
    ]

    /// The escaped form of a value between two configured literals.
    private static func written(
        _ value: [UInt8],
        _ kind: TemplateEscapingContext.ValueEncoding,
        _ context: TemplateEscapingContext,
        after start: String
    ) -> [UInt8] {
        var output = Array(start.utf8)
        context.write(value, kind, to: &output)
        return Array(output.dropFirst(start.utf8.count))
    }

    @Test func no_value_escapes_its_context() async throws {
        try await checkProperty(3_000) { generator in
            let value = generator.mutated(
                Array(generator.text(of: Self.pieces, below: 8).utf8),
                changes: 1,
                pieces: Self.pieces
            )
            let header = Self.written(value, .text, .header, after: "x")
            try #require(header.count == value.count && header.allSatisfy { $0 >= 0x20 && $0 != 0x7F })
            let cookie = Self.written(value, .text, .cookie, after: "a=")
            try #require(cookie.allSatisfy { $0 >= 0x20 && $0 != 0x7F && $0 != UInt8(ascii: ";") })
            let markup = Self.written(value, .text, .markup, after: "<p>")
            try #require(!markup.contains { "<>\"'".utf8.contains($0) })
            let json = Self.written(value, .text, .json, after: "{\"a\":\"")
            let members = FlatJSONParser.members(of: Array("{\"a\":\"".utf8) + json + Array("\"}".utf8))
            try #require(members == ["a": .string(String(decoding: value, as: UTF8.self))])
            try #require(!json.contains(UInt8(ascii: "<")), "a script's end")
            for context in [TemplateEscapingContext.uri, .path] {
                for kind in [TemplateEscapingContext.ValueEncoding.text, .path, .query] {
                    let uri = Self.written(value, kind, context, after: "/a")
                    try #require(uri.allSatisfy { (0x21...0x7E).contains($0) && $0 != UInt8(ascii: "\\") })
                }
                // A second leading slash would turn the rest into a host.
                let first = Self.written(value, .path, context, after: "/")
                try #require(first.first != UInt8(ascii: "/"), "\(String(decoding: value, as: UTF8.self))")
            }
        }
    }
}
