import Testing

@testable import Control

@Suite("JSON decoding")
struct JSONDocumentCodecTests {
    private struct Fields: JSONFieldCodable, Equatable {
        var name: String = ""
        var weight: Int = 0
        var rate: Double?

        mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
            try json.field("name", &name)
            try json.fieldWithDefault("weight", &weight, ifMissing: 1)
            try json.optionalField("rate", &rate)
        }
    }

    private func decode(_ text: String) -> Fields? {
        try? JSONDocumentCodec.decode(Fields.self, from: Array(text.utf8))
    }

    @Test(
        "missing and null fields take their defaults, and unknown and repeated keys are ignored",
        arguments: [
            #"{"name":"a"}"#, #"{"name":"a","weight":null,"rate":null}"#, #"{"name":"a","weight":1.0,}"#,
            #"{"other":{"name":["]",{}]},"name":"a"}"#, #"{"name":"a","name":"b"}"#, "\u{FEFF}{\"name\":\"a\"}",
        ]
    )
    func valid(text: String) {
        #expect(decode(text) == Fields(name: "a", weight: 1, rate: nil))
    }

    @Test(
        "invalid documents, missing required fields and values of another type are rejected",
        arguments: [
            "", "[]", "null", "{}", #"{"name":"a""#, #"{"name":null}"#, #"{"name":1}"#,
            #"{"name":"a","weight":"1"}"#, #"{"name":"a","weight":1.5}"#, #"{"name":"a","rate":nan}"#,
            #"{"name":"a","rate":1e999}"#,
        ]
    )
    func invalid(text: String) {
        #expect(decode(text) == nil)
    }

    @Test("nesting is limited to 32 levels, even under an unknown key", arguments: [32, 33, 100_000])
    func nesting(depth: Int) {
        let arrays: String = String(repeating: "[", count: depth - 1) + String(repeating: "]", count: depth - 1)
        let isAccepted: Bool = decode(#"{"name":"a","other":\#(arrays)}"#) != nil
        #expect(isAccepted == (depth == 32))
    }
}
