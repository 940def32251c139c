import TestSupport
import Testing

@testable import Routing

@Suite struct FormFuzzTests {
    private static let pieces = [
        "a", "b", "=", "&", "+", "%", "%61", "%3D", "%26", "%2", "%zz", "%C3%A4", "é", ";", " ", "a=", "&a=1&",
    ]

    /// Form-decodes a string; nil for an invalid escape.
    private static func decoded(_ text: Substring.UTF8View) -> [UInt8]? {
        var bytes: [UInt8] = []
        var rest = Array(text)[...]
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte == UInt8(ascii: "+") ? 0x20 : byte)
                continue
            }
            let digits = rest.prefix(2).compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
            guard digits.count == 2 else { return nil }
            bytes.append(UInt8(digits[0] << 4 | digits[1]))
            rest = rest.dropFirst(2)
        }
        return bytes
    }

    /// The raw names and values, skipping empty pairs.
    private static func pairs(_ text: String) -> [(name: Substring.UTF8View, value: Substring.UTF8View)] {
        text.utf8.split(separator: UInt8(ascii: "&")).map { pair in
            let name = pair.prefix { $0 != UInt8(ascii: "=") }
            return (name, pair.dropFirst(name.count + 1))
        }
    }

    @Test func form_lookups_match_the_reference() async throws {
        let names = ["a", "b", "ab", "a b", "ä"]
        let table = ByteStringTable(Dictionary(uniqueKeysWithValues: names.enumerated().map { (Array($1.utf8), $0) }))
        try await checkProperty(2_000) { generator in
            let text = generator.text(of: Self.pieces, below: 14)
            var expected = [URLEncodedFormScanner.LookupResult](repeating: .missing, count: names.count)
            for (name, value) in Self.pairs(text) {
                guard let name = Self.decoded(name) else {
                    expected = expected.map { _ in .ambiguous }
                    break
                }
                guard let index = names.firstIndex(where: { $0.utf8.elementsEqual(name) }) else { continue }
                let found = Self.decoded(value).map(URLEncodedFormScanner.LookupResult.found) ?? .ambiguous
                expected[index] = expected[index] == .missing ? found : .ambiguous
            }
            let found = withBytes(text) {
                URLEncodedFormScanner.lookUpFields(named: table, in: $0, within: RuleMatchingCPUBudget())
            }
            try #require(found == expected, "\(text)")
        }
    }

    @Test func query_pairs_match_the_reference_and_keep_invalid_escapes() async throws {
        try await checkProperty(2_000) { generator in
            let text = generator.text(of: Self.pieces, below: 14)
            let found = withBytes(text) { bytes in
                var (pairs, found) = (QueryPairs(bytes), [[[UInt8]]]())
                while let pair = pairs.next() {
                    found.append([
                        Array(pair.name), Array(pair.value), QueryEncoding.withDecoded(pair.value) { Array($0) },
                    ])
                }
                return found
            }
            let expected = Self.pairs(text)
            try #require(found.map { $0[0] } == expected.map { Array($0.name) }, "\(text)")
            try #require(found.map { $0[1] } == expected.map { Array($0.value) }, "\(text)")
            for (found, expected) in zip(found, expected) {
                if let plain = Self.decoded(expected.value) { try #require(found[2] == plain, "\(text)") }
                try #require(found[2].count <= found[1].count)
            }
        }
    }
}
