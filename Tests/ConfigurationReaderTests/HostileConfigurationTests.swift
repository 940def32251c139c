import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// Resource exhaustion attacks on the parser; each must produce an error, and the suite must finish in seconds.
@Suite struct HostileConfigurationTests {
    private static let size = 1 << 20

    private static func repeating(_ text: String, _ end: String = "") -> String {
        String(repeating: text, count: (size - end.utf8.count) / text.utf8.count) + end
    }

    @Test(arguments: [
        "[", "{", "- ", "? ", "{a: ", "a: [", "\"", "'", "&a ", "*a ", "!", "!a ", "|\n", "%", "[]", ",", "\n",
    ])
    func aMebibyteOfOneTokenIsRejected(_ token: String) {
        #expect(!failures(of: Self.repeating(token)).isEmpty)
    }

    @Test func deepIndentationIsRejected() {
        let yaml = (0..<1_200).map { String(repeating: " ", count: $0) + "a:\n" }.joined()
        #expect(!failures(of: yaml).isEmpty)
    }

    @Test func nestingBeyondTheSchemaIsReportedOnce() {
        let yaml = Sample.root("node: " + String(repeating: "[", count: 900) + String(repeating: "]", count: 900))
        #expect(failures(of: yaml).filter { $0.contains("nested too deeply") }.count == 1)
    }

    @Test func deepNestingIsSkippedAndLaterErrorsAreReported() {
        let deep = String(repeating: "[", count: 100) + "x" + String(repeating: ",x", count: 50_000)
        let errors = failures(of: Sample.root("node: " + deep + String(repeating: "]", count: 100), "pols: 1"))
        #expect(errors.count { $0.contains("nested too deeply; the limit is 32 levels") } == 1)
        #expect(errors.contains { $0.hasPrefix("apus.yaml:9:1: error: pols: unknown key") })
    }

    @Test func thousandsOfAnchorsAreAccepted() throws {
        let yaml = Sample.root("x-a: [" + String(repeating: "&a x,", count: 100_000) + "]")
        #expect(try load(yaml) == load(Sample.minimal))
    }

    @Test(arguments: ["", "? "])
    func aBillionLaughsAreRejected(_ key: String) {
        var yaml = "a0: &a0 [x, x]\n"
        for level in 1...40 {
            let references = Array(repeating: "*a\(level - 1)", count: 9).joined(separator: ", ")
            yaml += "a\(level): &a\(level) [\(references)]\n"
        }
        yaml += "\(key)*a40 : 1\n"
        let errors = failures(of: yaml)
        #expect(errors.count { $0.hasSuffix("aliases expand to more than 100000 values; use fewer aliases") } == 1)
        #expect(errors.count < 100)
    }

    @Test func aHugeScalarIsRejectedInAShortLine() {
        let yaml = Sample.root("node: {name: " + String(repeating: "a", count: 900_000) + "}")
        let errors = failures(of: yaml)
        #expect(errors.count == 1)
        #expect(errors.allSatisfy { $0.utf8.count < 300 })
    }

    @Test func aHugeKeyIsRejectedInAShortLine() {
        let errors = failures(of: Sample.root("\"" + String(repeating: "k", count: 900_000) + "\": 1"))
        #expect(!errors.isEmpty)
        #expect(errors.allSatisfy { $0.utf8.count < 300 })
    }

    @Test func lineBreaksInKeysAndValuesDoNotReachTheErrors() {
        let errors = failures(of: Sample.root(#""a\nb\u202E": 1"#, #"node: {name: "x\ny\e[0m"}"#))
        #expect(errors.count == 2)
        #expect(errors.allSatisfy { $0.unicodeScalars.allSatisfy { $0.value >= 0x20 && $0.value != 0x202E } })
    }

    @Test func twentyThousandUnknownKeysAreAllReported() {
        let yaml = Sample.root((0..<20_000).map { "k\($0): 1" }.joined(separator: "\n"))
        #expect(failures(of: yaml).count == 20_000)
    }
}
