import Base
import Gossip
import TestSupport
import TestTraits
import Testing

@testable import Cluster

@Suite("Override file format", .gossip)
struct BackendOverrideFileContentsTests {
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
                originNodeName: names.randomElement(using: &generator) ?? "",
                expiry: Bool.random(using: &generator) ? nil : UInt64.random(in: .min ... .max, using: &generator)
            )
        }
    }

    @Test("overrides round-trip")
    func fuzzRoundTrip() async throws {
        let others = ["", "max_connections 5 1.0 - a web b", "drain 1 1.0 - one api b more", "end 7 0"]
            .map { Array($0.utf8) }
        try await checkProperty(300) { inputGenerator in
            let kept = BackendOverrideFileContents(
                self.overrides(&inputGenerator),
                unknownLines: inputGenerator.chance(50) ? [] : others
            )
            try #require(try BackendOverrideFileContents(kept.serialized(as: .override), .override) == kept)
        }
    }

    @Test("every line is parsed or preserved, and round-trips")
    func lineFuzz() async throws {
        let lines = [
            "drain 1 1764057600000.0 - lb%201 api 10.0.1.10:8000", "weight - 5.1 99 %% a b", "weight 256 0.0 - % % %",
        ]
        let pieces = [" ", "-", "%", "%20", "0", "4294967296", ".", "+", "drain ", "\r"]
        try await checkProperty(2_000) { inputGenerator in
            let line = inputGenerator.mutated(inputGenerator.element(lines), changes: 2, pieces: pieces).utf8.filter {
                $0 != 10
            }
            let read = try BackendOverrideFileContents(
                BackendOverrideFileContents(unknownLines: [line]).serialized(as: .override),
                .override
            )
            try #require(read.overrides.count + read.unknownLines.count == 1)
            if read.overrides.isEmpty { try #require(read.unknownLines == [line]) }
            try #require(
                try BackendOverrideFileContents(read.serialized(as: .override), .override) == read,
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
            originNodeName: "lb 1"
        )
        let bytes = BackendOverrideFileContents([drain]).serialized(as: .override)
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
        #expect(lines.count == 3)
        #expect(lines[0] == "apus overrides 1")
        #expect(lines[1] == "drain 1 1764057600000.0 - lb%201 api 10.0.1.10:8000")
        #expect(lines[2].hasPrefix("end 1 "))
    }

    @Test("targets round-trip on lines of their own, and end with their override")
    func targets() throws {
        var drain = BackendOverride(
            subject: BackendOverride.Subject(pool: "api", backend: "a b", property: .drain),
            value: 1,
            time: HybridTime(milliseconds: 5),
            originNodeName: "lb-1"
        )
        drain.targets = [nil, [], [PoolKey(rawValue: .max), PoolKey(rawValue: 1)]].map {
            BackendOverride.Target(pool: "shop", backend: "c d", address: "[::1]:80", otherPools: $0)
        }
        let bytes = BackendOverrideFileContents([drain]).serialized(as: .override)
        #expect(try BackendOverrideFileContents(bytes, .override) == BackendOverrideFileContents([drain]))

        let lines = bytes.split(separator: 10).map { Array($0) }
        #expect(lines[1] == Array("drain 1 5.0 - lb-1 api a%20b".utf8))
        (drain.time.milliseconds, drain.targets) = (6, [])
        let replaced = BackendOverrideFileContents([drain], unknownLines: Array(lines[2...4])).serialized(as: .override)
        #expect(try BackendOverrideFileContents(replaced, .override) == BackendOverrideFileContents([drain]))
    }

    @Test("any truncation or modification is detected")
    func damage() throws {
        var generator = FuzzInputGenerator(seed: 4)
        let whole = BackendOverrideFileContents(self.overrides(&generator) + self.overrides(&generator)).serialized(
            as: .override
        )
        for count in whole.indices {
            #expect(throws: StateFile.FormatError.damaged) {
                try BackendOverrideFileContents(Array(whole[..<count]), .override)
            }
            var changed = whole
            changed[count] ^= 1
            #expect(throws: StateFile.FormatError.damaged) {
                try BackendOverrideFileContents(changed, .override)
            }
        }
    }

    @Test("mutated contents are rejected")
    func damageFuzz() async throws {
        try await checkProperty(500) { inputGenerator in
            let whole = BackendOverrideFileContents(self.overrides(&inputGenerator)).serialized(as: .override)
            let changed =
                inputGenerator.chance(20)
                ? inputGenerator.bytes(below: 200) : inputGenerator.mutated(whole, pieces: ["\n", "end 1 ", " "])
            guard changed != whole else { return }
            try #require((try? BackendOverrideFileContents(changed, .override)) == nil)
        }
    }

    @Test("node names cannot escape the state directory", arguments: ["../x", "a/b", ".", "..", "", "ü", "a b"])
    func fileNames(name: String) {
        let path = BackendOverrideFile(.override, in: "state", nodeName: name).path
        #expect(path.hasPrefix("state/overrides-"))
        #expect(!path.dropFirst("state/".count).contains("/"))
    }
}
