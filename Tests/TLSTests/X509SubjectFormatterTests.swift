import TestSupport
import Testing

@testable import TLS

@Suite struct X509SubjectFormatterTests {
    @Test func malformed_der_has_an_empty_subject() {
        for bytes: [UInt8] in [
            [], [0x30], [0x30, 0x84, 0xFF, 0xFF, 0xFF, 0xFF], [0x30, 0x82, 0xFF], [0x30, 0x02, 0x30, 0x00],
        ] {
            #expect(X509SubjectFormatter.format(der: bytes) == "")
        }
    }

    /// Splits a subject at unescaped separators and unescapes each part.
    private static func parts(of text: String) -> [[UInt8]] {
        var parts: [[UInt8]] = [[]]
        var rest = Array(text.utf8)[...]
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: ",") {
                parts.append([])
            } else if byte == UInt8(ascii: "\\"), rest.prefix(2).allSatisfy({ "0123456789ABCDEF".utf8.contains($0) }) {
                parts[parts.count - 1].append(UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16) ?? 0)
                rest = rest.dropFirst(2)
            } else {
                parts[parts.count - 1].append(byte == UInt8(ascii: "\\") ? rest.popFirst() ?? 0 : byte)
            }
        }
        return parts
    }

    @Test func escaped_subjects_round_trip_fuzz() async throws {
        let signs = ["a", " ", ",", "+", "\"", "\\", "<", ";", "#", "=", "ü", "\n", "\0", "CN=", "é😀"]
        try await checkProperty(1_000) { generator in
            let names = (0..<generator.below(5)).map { _ in generator.text(of: signs, below: 8) }
            let relatives = names.flatMap { name in
                DERWriter.value(
                    0x31,
                    DERWriter.value(0x30, [6, 3, 0x55, 4, 3] + DERWriter.value(0x0C, Array(name.utf8)))
                )
            }
            let start: [UInt8] = [0xA0, 3, 2, 1, 2, 2, 1, 5, 0x30, 0, 0x30, 0, 0x30, 0]
            let certificate = DERWriter.value(0x30, DERWriter.value(0x30, start + DERWriter.value(0x30, relatives)))
            let text = X509SubjectFormatter.format(der: certificate)
            try #require(text.utf8.allSatisfy { (0x20...0x7E).contains($0) })
            let expected = names.isEmpty ? [[]] : names.reversed().map { Array("CN=\($0)".utf8) }
            try #require(Self.parts(of: text) == expected, "\(names)")
            let changed = X509SubjectFormatter.format(
                der: generator.mutated(certificate, pieces: ["\0", "\u{30}", "\u{31}", "\u{C}"])
            )
            try #require(changed.utf8.allSatisfy { (0x20...0x7E).contains($0) })
        }
    }
}
