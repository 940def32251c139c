import FoundationEssentials
import TestTraits
import Testing

@testable import Control

@Suite("JSON encoding", .sockets)
struct JSONWriterTests {
    /// Has every value type that reports use, with unsorted keys.
    private struct Everything: Encodable {
        var texts = ["z": "a/b", "a\"": "\\ \u{8}\u{C}\r\n\t\u{1}", "": "é", "é": "", "b": "👩‍💻"]
        var numbers = [0, -0.5, 1e300, .leastNonzeroMagnitude, 100, 0.1, .pi]
        var whole = [Int.min, Int.max]
        var widest = UInt64.max
        var float: Float = 0.1
        var switches = [true, false]
        var missing: Int?
        var nulls: [Double?] = [nil, 1, nil]
        var lists = [[1, 2], [], [3]]
        var empty: [String: Int] = [:]
        var nothing = Nothing()
        var inner = [Inner(b: 1, a: nil), Inner(b: 2, a: "x")]
        var nested = Nested()
    }

    private struct Nothing: Encodable {}

    private struct Inner: Encodable {
        var b: Int
        var a: String?
    }

    /// Encodes nested containers manually.
    private struct Nested: Encodable {
        enum CodingKeys: String, CodingKey { case z, trustList = "list", a }

        func encode(to encoder: any Encoder) throws {
            var object = encoder.container(keyedBy: CodingKeys.self)
            var inner = object.nestedContainer(keyedBy: CodingKeys.self, forKey: .z)
            try inner.encode(1, forKey: .z)
            try inner.encode(2, forKey: .a)
            var list = object.nestedUnkeyedContainer(forKey: .trustList)
            try list.encode("first")
            var element = list.nestedContainer(keyedBy: CodingKeys.self)
            try element.encode(3, forKey: .a)
            try list.encodeNil()
            try object.encodeNil(forKey: .a)
        }
    }

    @Test("the output matches Foundation's encoder")
    func likeFoundation() throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        let expected = String(decoding: try encoder.encode(Everything()), as: UTF8.self)
        #expect(String(decoding: try JSONDocumentCodec.encode(Everything()), as: UTF8.self) == expected + "\n")
    }

    @Test("infinity and NaN are rejected", arguments: [Double.nan, .infinity, -.infinity])
    func notFinite(number: Double) {
        #expect(throws: EncodingError.self) { try JSONDocumentCodec.encode([number]) }
    }
}
