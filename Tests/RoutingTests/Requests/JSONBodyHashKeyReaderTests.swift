import Testing

@testable import ApusConfiguration
@testable import Routing

@Suite("Hash keys from JSON") struct JSONBodyHashKeyReaderTests {
    private func key(_ body: String, _ pointer: [String] = ["id"], filter: [String: String] = [:]) -> UInt64? {
        let key = Pool.JSONHashKey(pointerTokens: pointer, elementFilter: filter, maxScannedBodyBytes: 1_000)
        return Array(body.utf8).withUnsafeBytes { JSONBodyHashKeyReader.hash(key, in: $0) }
    }

    private func chat(_ messages: String...) -> UInt64? {
        key(#"{"messages": [\#(messages.joined(separator: ","))]}"#, ["messages"], filter: ["role": "user"])
    }

    private func message(_ role: String, _ text: String) -> String { #"{"role": "\#(role)", "content": "\#(text)"}"# }

    @Test("a conversation keeps its key as it grows past the limit", arguments: [1, 5_000])
    func conversation(length: Int) throws {
        let (system, prompt) = (message("system", "user"), message("user", String(repeating: "a", count: length)))
        let first = try #require(chat(prompt))
        let reply = message("assistant", String(repeating: "x", count: 2_000))
        #expect(chat(system, prompt, message("user", "more"), reply) == first)
        #expect(chat(system, message("user", String(repeating: "b", count: length))) != first)
        #expect(chat(system) == nil && chat(reply, prompt) == nil)
    }

    @Test("the key depends on the value, but not on its spelling")
    func spelling() throws {
        let first = try #require(key(#"{"id":{"a":[1,"é"],"b":true}}"#))
        #expect(key(#" { "x": {"id": "}"}, "\u0069d" : { "b": true, "a": [ 1, "\u00e9" ] } }"#) == first)
        #expect(key(#"[0, {"a":[1,"é"],"b":true}]"#, ["1"]) == first)
        let values = ["[1,2]", "[2,1]", "[[1],2]", "[]", "{}", #"{"a":1,"b":2}"#, #"{"a":2,"b":1}"#, "1", "false"]
        #expect(Set(values.compactMap { key(#"{"id":\#($0)}"#) }).count == values.count)
    }

    @Test(
        "missing, empty and invalid values make no key",
        arguments: [
            "", "{}", "[]", "id=1", #"{"id":null}"#, #"{"id":""}"#, #"{"id":12"#, #"{"a":{"id":1}}"#, #"{"id":[1,]}"#,
            #"{"id":"# + String(repeating: "[", count: 200) + String(repeating: "]", count: 200) + "}",
        ]
    )
    func missing(body: String) { #expect(key(body) == nil) }

    @Test("an incomplete body has the complete body's key or none")
    func prefixes() {
        let body = #"{"a": ["\n\ud83d\ude00", -1.5e3, null], "id": {"b\t": [12, "\\"]}, "c": 1}"#
        #expect(Set((0...body.count).map { key(String(body.prefix($0))) }).count == 2)
    }
}
