import Gossip
import TestSupport
import Testing

@testable import Cluster

@Suite("Override file format")
struct OverrideFileContentsTests {
    private func overrides(_ generator: inout FuzzInputGenerator) -> [BackendOverride] {
        let names = ["", "api", "10.0.1.10:8000", "[::1]:80", "with space", "ü 100%\n", "%", "-", "a/../b"]
        return (0..<Int.random(in: 0...8, using: &generator)).map { _ in
            BackendOverride(
                subject: BackendOverride.Subject(
                    pool: names.randomElement(using: &generator) ?? "",
                    backend: names.randomElement(using: &generator) ?? "",
                    property: Bool.random(using: &generator) ? .weight : .drain
                ),
                value: Bool.random(using: &generator) ? nil : UInt32.random(in: .min ... .max, using: &generator),
                time: HybridTime(
                    milliseconds: UInt64.random(in: .min ... .max, using: &generator),
                    counter: UInt32.random(in: .min ... .max, using: &generator)
                ),
                origin: names.randomElement(using: &generator) ?? "",
                expiry: Bool.random(using: &generator) ? nil : UInt64.random(in: .min ... .max, using: &generator)
            )
        }
    }

    @Test("overrides round-trip")
    func fuzzRoundTrip() async throws {
        let others = ["", "max_connections 5 1.0 - a web b", "drain 1 1.0 - one api b more", "end 7 0"]
            .map { Array($0.utf8) }
        try await checkProperty(300) { maker in
            let kept = OverrideFileContents(self.overrides(&maker), unknownLines: maker.chance(50) ? [] : others)
            try #require(try OverrideFileContents(kept.bytes(.override), .override) == kept)
        }
    }

    @Test("every line is parsed or preserved, and round-trips")
    func lineFuzz() async throws {
        let lines = [
            "drain 1 1764057600000.0 - lb%201 api 10.0.1.10:8000", "weight - 5.1 99 %% a b", "weight 256 0.0 - % % %",
        ]
        let pieces = [" ", "-", "%", "%20", "0", "4294967296", ".", "+", "drain ", "\r"]
        try await checkProperty(2_000) { maker in
            let line = maker.mutated(maker.element(lines), changes: 2, pieces: pieces).utf8.filter { $0 != 10 }
            let read = try OverrideFileContents(OverrideFileContents(unknownLines: [line]).bytes(.override), .override)
            try #require(read.overrides.count + read.unknownLines.count == 1)
            if read.overrides.isEmpty { try #require(read.unknownLines == [line]) }
            try #require(
                try OverrideFileContents(read.bytes(.override), .override) == read,
                "\(String(decoding: line, as: UTF8.self))"
            )
        }
    }

    @Test("the output matches the documented format")
    func form() {
        let drain = BackendOverride(
            subject: BackendOverride.Subject(pool: "api", backend: "10.0.1.10:8000", property: .drain),
            value: 1,
            time: HybridTime(milliseconds: 1_764_057_600_000),
            origin: "lb 1"
        )
        let bytes = OverrideFileContents([drain]).bytes(.override)
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
        #expect(lines.count == 3)
        #expect(lines[0] == "apus overrides 1")
        #expect(lines[1] == "drain 1 1764057600000.0 - lb%201 api 10.0.1.10:8000")
        #expect(lines[2].hasPrefix("end 1 "))
    }

    @Test("any truncation or modification is detected")
    func damage() throws {
        var generator = FuzzInputGenerator(seed: 4)
        let whole = OverrideFileContents(self.overrides(&generator) + self.overrides(&generator)).bytes(.override)
        for count in whole.indices {
            #expect(throws: OverrideFileContents.ParseError.damaged) {
                try OverrideFileContents(Array(whole[..<count]), .override)
            }
            var changed = whole
            changed[count] ^= 1
            #expect(throws: OverrideFileContents.ParseError.damaged) { try OverrideFileContents(changed, .override) }
        }
    }

    @Test("mutated contents are rejected")
    func damageFuzz() async throws {
        try await checkProperty(500) { maker in
            let whole = OverrideFileContents(self.overrides(&maker)).bytes(.override)
            let changed =
                maker.chance(20) ? maker.bytes(below: 200) : maker.mutated(whole, pieces: ["\n", "end 1 ", " "])
            guard changed != whole else { return }
            try #require((try? OverrideFileContents(changed, .override)) == nil)
        }
    }

    @Test("node names cannot escape the state directory", arguments: ["../x", "a/b", ".", "..", "", "ü", "a b"])
    func fileNames(name: String) {
        let path = OverrideFile(.override, in: "state", nodeName: name).path
        #expect(path.hasPrefix("state/overrides-"))
        #expect(!path.dropFirst("state/".count).contains("/"))
    }
}
