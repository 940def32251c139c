import Balancing
import Base
import TestSupport
import Testing

@testable import Routing

@Suite struct JSONScannerTests {
    /// The value at a pointer, formatted for comparison.
    private func find(_ pointer: String, in text: String) -> String {
        let tokens = pointer.split(separator: "/", omittingEmptySubsequences: false).dropFirst().map(String.init)
        return self.find([tokens: 0], in: text)[0]
    }

    /// The values at several indexed pointers.
    private func find(
        _ pointers: [[String]: Int],
        in text: String,
        within budget: RuleMatchingCPUBudget = RuleMatchingCPUBudget()
    ) -> [String] {
        withBytes(text) { bytes in
            JSONScanner.lookUpPointers(JSONPointerTree(pointers), in: bytes, within: budget).map { finding in
                switch finding {
                case .missing: "missing"
                case .ambiguous: "unclear"
                case .container: "container"
                case .string(let value): "\"\(String(decoding: value, as: UTF8.self))\""
                case .literal(let value): String(decoding: value, as: UTF8.self)
                }
            }
        }
    }

    /// Pointers that can match in the generated documents.
    private static let pointers = ["", "a", "a/b", "a/b/0", "a/1", "a/1/b", "b", "1", "c/a", "01"].map { text in
        text.split(separator: "/").map(String.init)
    }

    /// A random document with occasional duplicate keys.
    private static func document(_ generator: inout FuzzInputGenerator, depth: Int = 0) -> String {
        let values = (0..<generator.below(4)).map { _ in depth > 3 ? "7" : self.document(&generator, depth: depth + 1) }
        switch generator.below(4) {
        case 0: return "[\(values.joined(separator: ","))]"
        case 1 where depth > 0:
            return generator.element(["1", "null", #""\u0061b""#, "-0.5e+3", #""\ud83d\ude00\n""#, "true"])
        default:
            let members = values.map { "\"\(generator.element(["a", "b", "c", "1", "\\u0062"]))\":\($0)" }
            return "{\(members.joined(separator: " , "))}"
        }
    }

    @Test func single_pass_matches_the_reference_parser_fuzz() async throws {
        let pointers = Self.pointers
        let numbers = Dictionary(uniqueKeysWithValues: pointers.enumerated().map { ($1, $0) })
        let signs = "{}[],:\"\\ \n0-.eEut".map(String.init) + ["\\u00", "\\ud800", "\"a\":", "\0", "é", "//"]
        try await checkProperty(700) { generator in
            var text = Self.document(&generator)
            if generator.chance(50) { text = generator.mutated(text, changes: 2, pieces: signs) }
            let found = self.find(numbers, in: text)
            let whole = ReferenceJSON(Array(text.utf8))
            for (number, pointer) in pointers.enumerated() {
                try #require(
                    found[number] == whole?.find(pointer[...]) ?? "unclear",
                    "/\(pointer.joined(separator: "/")) in \(text)"
                )
            }
            // A pointer gives the same result alone as in a set.
            let pointer = generator.element(pointers)
            try #require(self.find([pointer: 0], in: text)[0] == found[numbers[pointer] ?? 0], "\(text)")
        }
    }

    @Test func an_exhausted_budget_makes_results_ambiguous() {
        let text = "[\(String(repeating: "1,", count: 3_000))1]"
        #expect(self.find([["0"]: 0], in: text) == ["1"])
        let budget = RuleMatchingCPUBudget()
        budget.reset(usedNanoseconds: RuleMatchingCPUBudget.maxCPUNanoseconds + 1)
        #expect(self.find([["0"]: 0], in: text, within: budget) == ["unclear"])
    }

    @Test(arguments: [
        ("/a", #"{"a":1}"#, "1"), ("/a", #" { "b" : {"a":2} , "a" : "x" } "#, #""x""#),
        ("/a/b", #"{"a":{"b":true}}"#, "true"),
        ("/a/1", #"{"a":[0,null,2]}"#, "null"), ("/a/1/b", #"{"a":[0,{"b":-1.5e+10}]}"#, "-1.5e+10"),
        ("/a/01", #"{"a":[0,1]}"#, "missing"), ("/0", #"{"0":"name"}"#, #""name""#), ("/a", #"{"a":{}}"#, "container"),
        ("/a", #"{"a":[]}"#, "container"), ("", "7", "7"), ("", #""s""#, #""s""#), ("", "[]", "container"),
        ("/", #"{"":1}"#, "1"), ("/a", "{}", "missing"), ("/a", "[1]", "missing"), ("/a/b", #"{"a":1}"#, "missing"),
        ("/b", #"{"a":{"b":1}}"#, "missing"), ("/a", #"{"\u0061":"\u00e4\ud83d\ude00\n\/"}"#, "\"\u{e4}\u{1f600}\n/\""),
    ])
    func a_value_is_found(pointer: String, text: String, expected: String) {
        #expect(self.find(pointer, in: text) == expected)
    }

    @Test(arguments: [
        "", " ", "{", "}", "{]", #"{"a"}"#, #"{"a":}"#, #"{"a":1,}"#, #"{,"a":1}"#, #"{"a":1 "b":2}"#, "[1,]", "[1 2]",
        #"{"a":01}"#, #"{"a":1.}"#, #"{"a":.5}"#, #"{"a":+1}"#, #"{"a":1e}"#, #"{"a":-}"#, #"{"a":tru}"#,
        #"{"a":True}"#,
        #"{"a":"x}"#, "{\"a\":\"\u{01}\"}", #"{"a":"\x"}"#, #"{"a":"\u12"}"#, #"{"a":"\ud800"}"#, #"{"a":"\udc00"}"#,
        #"{"a":"\ud800\u0041"}"#, #"{"a":1}x"#, #"{"a":1}{}"#, "{'a':1}", "{a:1}", "\u{FEFF}{\"a\":1}", #"{"a":NaN}"#,
        "{\"a\":1}\0", #"{"a":1}/**/"#,
    ])
    func invalid_json_is_ambiguous(text: String) {
        #expect(self.find("/a", in: text) == "unclear")
        #expect(self.find("/b", in: text) == "unclear")
    }

    @Test(arguments: [
        #"{"a":1,"a":2}"#, #"{"a":{"b":1},"a":{}}"#, #"{"a":1,"\u0061":2}"#, #"{"a":{"b":1,"c":2,"b":1}}"#,
    ])
    func a_duplicate_key_on_the_path_is_ambiguous(text: String) {
        #expect(self.find(text.contains("b") ? "/a/b" : "/a", in: text) == "unclear")
    }

    @Test func a_duplicate_key_off_the_path_is_ignored() {
        #expect(self.find("/a", in: #"{"b":1,"b":2,"a":{"c":1,"c":2}}"#) == "container")
    }

    @Test func depth_is_bounded() {
        func nested(_ depth: Int) -> String {
            #"{"a":1,"b":"# + String(repeating: "[", count: depth) + String(repeating: "]", count: depth) + "}"
        }
        #expect(self.find("/a", in: nested(100)) == "1")
        #expect(self.find("/a", in: nested(JSONScanner.maxDepth + 1)) == "unclear")
        #expect(self.find("/a", in: nested(100_000)) == "unclear")
    }

    @Test func truncated_and_mutated_documents_do_not_crash() {
        let text = Array(#"{"a":[1,{"b":"\u0041\n","c":[true,null,-1.5e3]}],"d":{"e":"f"}}"#.utf8)
        var random = FastRandomGenerator(seed: 7)
        for end in text.indices {
            let part = String(decoding: text[..<end], as: UTF8.self)
            #expect(self.find("/d/e", in: part) == "unclear")
            for _ in 0..<20 {
                var changed = text
                changed[end] = UInt8(random.nextIntBelow(128))
                _ = self.find("/a/1/b", in: String(decoding: changed, as: UTF8.self))
            }
        }
    }
}

@Suite struct URLEncodedFormScannerTests {
    private func find(_ name: String, in text: String) -> URLEncodedFormScanner.LookupResult {
        withBytes(text) {
            URLEncodedFormScanner.lookUpFields(
                named: ByteStringTable([Array(name.utf8): 0]),
                in: $0,
                within: RuleMatchingCPUBudget()
            )[0]
        }
    }

    @Test(arguments: [
        ("a", "a=1", "1"), ("a", "x=2&a=1&y", "1"), ("a", "a", ""), ("a", "a=", ""), ("a b", "a+b=c+d", "c d"),
        ("a b", "a%20b=%26%3D%2b", "&=+"), ("a", "%61=1=2", "1=2"), ("a", "&&a=1&&", "1"),
    ])
    func a_field_is_found(name: String, text: String, expected: String) {
        #expect(self.find(name, in: text) == .found(Array(expected.utf8)))
    }

    @Test func several_fields_are_found_at_once() {
        let names = ByteStringTable([Array("a".utf8): 0, Array("b".utf8): 1, Array("c".utf8): 2, Array("d".utf8): 3])
        let found = withBytes("b=1&a=x&%61=y&c=%") {
            URLEncodedFormScanner.lookUpFields(named: names, in: $0, within: RuleMatchingCPUBudget())
        }
        #expect(found == [.ambiguous, .found(Array("1".utf8)), .ambiguous, .missing])
    }

    @Test(arguments: ["", "b=1", "aa=1", "A=1", "&", "=1"])
    func a_field_is_missing(text: String) {
        #expect(self.find("a", in: text) == .missing)
    }

    @Test(arguments: ["a=1&a=1", "a=%", "a=%2", "a=%zz", "%=1&a=1", "a=1&%61=2"])
    func duplicates_and_invalid_escapes_are_ambiguous(text: String) {
        #expect(self.find("a", in: text) == .ambiguous)
    }
}
