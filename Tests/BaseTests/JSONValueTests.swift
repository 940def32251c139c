import Base
import Testing

@Suite("JSON values")
struct JSONValueTests {
    private func parse(_ document: String) -> JSONValue? { JSONValue(parsing: Array(document.utf8)) }

    @Test("numbers keep their digits", arguments: ["9007199254740993", "123456789012345678901234", "-0.10", "1E+3"])
    func digits(literal: String) {
        #expect(self.parse(" { \"id\" : [ \(literal) ] } ")?.serialized == "{\"id\":[\(literal)]}")
    }

    @Test("strings keep their characters")
    func characters() throws {
        let value = try #require(self.parse(#""ä\u00e4\ud83d\ude00\"\u0301\\\/\n\u001f""#))
        #expect(value == .string("ää😀\"\u{301}\\/\n\u{1F}"))
        #expect(self.parse(value.serialized) == value)
    }

    @Test("only whole numbers are integers")
    func integers() {
        #expect(["2", "2.0", "2e1", "2.5", "1e30"].map { self.parse($0)?.integer } == [2, 2, 20, nil, nil])
    }

    @Test("trailing commas and duplicate keys are tolerated")
    func leniency() {
        #expect(self.parse(#"{"a": [true, null,], "a": 2,}"#)?.serialized == #"{"a":[true,null]}"#)
    }

    @Test func aDocumentMayHaveAByteOrderMark() {
        #expect(JSONValue.decodeObject(document: Array("\u{FEFF}{\"a\": true}".utf8)) == ["a": .bool(true)])
    }

    @Test(
        "invalid documents are rejected",
        arguments: [
            "", "{", "[,]", "[1 2]", "{} x", "01", "1.", "-", "1e", "1e999", "nul", "\"a", "\"\n\"", #"{"a" 1}"#,
            #""\x""#, #""\u12""#, #""\ud83d""#, #""\ude00""#,
        ]
    )
    func invalid(document: String) { #expect(self.parse(document) == nil) }

    @Test("nesting is limited", arguments: [32, 33, 100_000])
    func nesting(depth: Int) {
        let document = String(repeating: "[", count: depth) + String(repeating: "]", count: depth)
        #expect((self.parse(document) != nil) == (depth == 32))
    }
}
