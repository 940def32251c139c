import TestSupport
import Testing

@testable import Base

@Suite("Sanitizing random text") struct TextSanitizerFuzzTests {
    private static let pieces = [
        "a", " ", "\n", "\r", "\t", "\u{1B}[2J", "\u{9B}", "\\", "é", "👩‍💻", "\u{202E}", "\u{2028}", "\u{200D}",
        "\u{301}", "\0", "\u{FFFD}",
    ]

    @Test func output_has_no_control_characters() async throws {
        try await checkProperty(1_000) { generator in
            let text = generator.text(of: Self.pieces, below: 12)
            let plain = TextSanitizer.sanitize(text)
            let isPlain = plain.unicodeScalars.allSatisfy { scalar in
                switch scalar.properties.generalCategory {
                case .control, .lineSeparator, .paragraphSeparator: false
                case .format: scalar == "\u{200D}"
                default: true
                }
            }
            try #require(isPlain, "\(text.debugDescription)")
            try #require(TextSanitizer.sanitize(plain) == plain, "\(text.debugDescription)")
            let length = TextSanitizer.ellipsis.utf8.count + generator.below(plain.utf8.count + 3)
            let short = TextSanitizer.sanitize(text, maxBytes: length)
            // An escape has nine bytes at most.
            try #require(short.utf8.count <= length && short.utf8.count > min(length, plain.utf8.count) - 9)
            try #require(short == plain || short.hasSuffix(TextSanitizer.ellipsis))
            try #require(short == plain || plain.unicodeScalars.starts(with: short.unicodeScalars.dropLast()))
        }
    }
}
