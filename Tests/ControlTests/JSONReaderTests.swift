import FoundationEssentials
import Testing

@testable import Control

@Suite("JSON decoding")
struct JSONReaderTests {
    private struct Everything: Decodable, Equatable {
        var text: String?
        var whole: Int?
        var small: UInt8?
        var widest: UInt64?
        var real: Double?
        var flag: Bool?
        var lists: [[Int?]]?
        var named: [String: Everything]?
    }

    private func decode(_ text: String) -> Everything? {
        try? JSONDocumentCodec.decode(Everything.self, from: Array(text.utf8))
    }

    @Test(
        "valid documents decode as with Foundation",
        arguments: [
            "{}", " {\r\n\t\"text\" : \"\" , \"flag\" : false } \n", "\u{FEFF}{\"whole\":1}",
            #"{"text":"a\"\\\n\u00e9\ud83d\ude00é}","flag":true,"real":-1.5e-3}"#,
            #"{"whole":-9223372036854775808,"widest":18446744073709551615,"small":2.0,"real":7}"#,
            #"{"lists":[[],[1,null,2],[3,],],"text":null,}"#, #"{"whole":1,"whole":2}"#,
            #"{"te\u0078t":"a","whole":1,"whole":2}"#, #"{"other":{"text":["]",{}]},"texts":1,"tex":2,"whole":3}"#,
            #"{"named":{"é":{"whole":1},"":{},"a\"":{"named":{"b":{}}}}}"#,
            "{\"named\":{\((0..<40).map { "\"k\($0)\":{\"whole\":\($0)}" }.joined(separator: ","))}}",
        ]
    )
    func likeFoundation(text: String) throws {
        #expect(decode(text) == (try JSONDecoder().decode(Everything.self, from: Data(text.utf8))))
    }

    @Test(
        "invalid documents and values of another type are rejected",
        arguments: [
            "", "[]", "null", "{}{}", "{,}", "{a:1}", #"{"text"}"#, #"{"text":}"#, #"{"whole":1 "real":2}"#,
            #"{"text":1}"#, #"{"text":{}}"#, #"{"text":"\x"}"#, "{\"text\":\"\n\"}", #"{"text":nul}"#,
            #"{"whole":"1"}"#, #"{"whole":1.5}"#, #"{"whole":01}"#, #"{"whole":+1}"#, #"{"small":256}"#,
            #"{"widest":-1}"#, #"{"real":nan}"#, #"{"real":1e999}"#, #"{"flag":1}"#, #"{"flag":"true"}"#,
            #"{"lists":{}}"#, #"{"lists":[[1}]}"#, #"{"named":[]}"#,
        ]
    )
    func invalid(text: String) {
        #expect(decode(text) == nil)
    }

    @Test("truncated and deeply nested documents are rejected")
    func truncatedAndDeep() {
        let text = #"{"text":"a\\\"","lists":[[1,null]],"named":{"a":{"flag":true}}}"#
        #expect(decode(text) != nil)
        for count in 0..<text.count { #expect(decode(String(text.prefix(count))) == nil) }
        #expect(decode("{\"other\":" + String(repeating: "[", count: 100_000)) == nil)
    }
}
