import Base
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// Valid files with bytes deleted, doubled and altered.
@Suite struct ConfigurationFileFuzzTests {
    private static let pieces =
        "&*!|>'\"%@`{}[],#?:- \t\n\r~<=0\\".map(String.init) + [
            "\n  ", "\n- ", "\n\n", ": ", "&a ", "*a", "<<: ", "${env:A}", "${env:B|x}", "${file:secret}",
            "${client_ip}", "include: part.yaml\n",
            "pools:\n", "listeners:\n", "pool: api\n", "1m30s", "\u{A0}", "“", "---\n", "...\n", "|\n  ", "? ",
        ]

    /// A valid file with random mutations, including moved lines.
    private static func file(_ generator: inout FuzzInputGenerator) -> [UInt8] {
        var text = Array(Example.text.utf8)
        if generator.chance(20) {
            let lines = text.split(separator: UInt8(ascii: "\n"))
            let offset = generator.below(text.count)
            text.insert(contentsOf: generator.element(lines) + [UInt8(ascii: "\n")], at: offset)
        }
        return generator.mutated(text, changes: 5, pieces: Self.pieces)
    }

    /// The result of loading a file.
    private enum Outcome: Equatable {
        case loaded(Configuration)
        case rejected([ConfigurationError])
    }

    private static func load(_ bytes: [UInt8], _ host: FakeHost = FakeHost()) -> Outcome {
        do throws(ConfigurationErrors) {
            return .loaded(
                try Configuration.load(bytes: bytes, file: "apus.yaml", environment: host, checkRegex: { _ in nil })
            )
        } catch {
            return .rejected(error.errors)
        }
    }

    @Test func aFileLoadsOrHasErrorsWithValidLocations() async throws {
        var loaded = 0
        try await checkProperty(400) { generator in
            let bytes = Self.file(&generator)
            let part = generator.mutated("pools: {web: {backends: [10.0.0.1:80]}}\n", pieces: Self.pieces)
            let texts = [
                "apus.yaml": TextFile.decode(bytes) ?? String(decoding: bytes, as: UTF8.self),
                "part.yaml": part,
            ]
            let host = FakeHost(files: ["part.yaml": part, "secret": "x\n"], variables: ["A": "a"])
            guard case .rejected(let errors) = Self.load(bytes, host) else {
                loaded += 1
                return
            }
            try #require(!errors.isEmpty)
            for error in errors {
                let text = try #require(texts[error.file], "\(error)")
                let end = YAMLSourceText.clamp(SourceLocation(line: .max, column: 1), to: text)
                let line = YAMLSourceText.line(error.location.line, of: text)
                try #require((1...end.line).contains(error.location.line), "\(error)")
                try #require((1...line.unicodeScalars.count + 1).contains(error.location.column), "\(error)")
                try #require(!error.message.contains("\n"), "\(error)")
            }
        }
        if FuzzSettings.triesAllSeeds { #expect(loaded > 0, "some changes do no harm") }
    }

    @Test func encodingAndLineEndingsDoNotMatter() async throws {
        try await checkProperty(150) { generator in
            // Leading NULs or a BOM would change the detected encoding.
            guard let text = String(validating: Self.file(&generator), as: UTF8.self),
                !text.unicodeScalars.contains("\r"),
                !text.unicodeScalars.contains("\0"), !text.unicodeScalars.contains("\u{FEFF}")
            else { return }
            let expected = Self.load(Array(text.utf8))
            let windows = text.split(separator: "\n", omittingEmptySubsequences: false).joined(separator: "\r\n")
            try #require(Self.load(Array(windows.utf8)) == expected, "CRLF")
            let units = "\u{FEFF}\(text)".utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
            try #require(Self.load(units) == expected, "UTF-16")
        }
    }
}
