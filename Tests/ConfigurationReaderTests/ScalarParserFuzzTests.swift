import Base
import Glibc
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// Compares the scalar parsers with simple reference implementations.
@Suite struct ScalarParserFuzzTests {
    private static let numbers = [
        "0", "1", "05", "30", "250", "9999999", "9223372036854775807", "99999999999999999999", "-", "+", ".", " ", "٥",
    ]

    @Test func aDurationIsTheSumOfItsParts() async throws {
        let units = [
            "ms": 1, "msec": 1, "msecs": 1, "s": 1_000, "sec": 1_000, "secs": 1_000, "m": 60_000, "min": 60_000,
            "mins": 60_000,
            "h": 3_600_000, "d": 86_400_000,
        ]
        func reference(_ text: String) -> Int? {
            if text == "0" { return 0 }
            guard text.wholeMatch(of: #/((0|[1-9][0-9]*)\x20*[A-Za-z]+\x20*)+/#) != nil else { return nil }
            var (sum, last) = (Int128(0), Int.max)
            for part in text.matches(of: #/([0-9]+)\x20*([A-Za-z]+)/#) {
                guard let number = Int(part.1), let unit = units[String(part.2)], unit < last else { return nil }
                (sum, last) = (sum + Int128(number) * Int128(unit), unit)
            }
            return Int(exactly: sum)
        }
        try await checkProperty(1_500) { generator in
            let text = generator.text(of: Self.numbers + units.keys.sorted() + ["S", "1m30s", "us"], below: 6)
            let duration = QuantitySyntax.parseDuration(text)
            try #require(duration == reference(text).map { Duration.milliseconds($0) }, "\(text.debugDescription)")
            if let duration {
                try #require(QuantitySyntax.parseDuration(QuantitySyntax.format(duration)) == duration, "\(text)")
            }
        }
    }

    @Test func aSizeIsANumberOfUnits() async throws {
        let units: [String: Int] = [
            "b": 1, "bytes": 1, "ki": 1 << 10, "kib": 1 << 10, "mi": 1 << 20, "mib": 1 << 20, "gi": 1 << 30,
            "gib": 1 << 30,
        ]
        func reference(_ text: String) -> Int? {
            if text == "0" { return 0 }
            guard let parts = text.wholeMatch(of: #/(0|[1-9][0-9]*)\x20*([A-Za-z]+)\x20*/#),
                let number = Int(parts.1), let unit = units[parts.2.lowercased()]
            else { return nil }
            return Int(exactly: Int128(number) * Int128(unit))
        }
        try await checkProperty(1_500) { generator in
            let text =
                generator.text(of: Self.numbers, below: 3)
                + generator.text(of: ["B", "KiB", "Mi", "GIB", "KB", "M", " ", "bytes"], below: 3)
            let size = QuantitySyntax.parseByteSize(text)
            try #require(size == reference(text), "\(text.debugDescription)")
            if let size {
                try #require(QuantitySyntax.parseByteSize(QuantitySyntax.format(bytes: size)) == size, "\(text)")
            }
        }
    }

    private static let addresses = [
        "10.0.0.0", "192.0.2.1", "::", "2001:db8::", "::ffff:192.0.2.1", "1:2:3:4:5:6:7:8", "fe80::1",
    ]
    private static let addressPieces = [".", ":", "::", "0", "00", "1", "255", "256", "f", "g", " ", "-", "+", "١"]

    /// The bytes of an address as the system reads it.
    private static func bytes(_ text: String) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: 16)
        guard !text.utf8.contains(0) else { return nil }
        if inet_pton(AF_INET, text, &bytes) == 1 { return Array(bytes[..<4]) }
        return inet_pton(AF_INET6, text, &bytes) == 1 ? bytes : nil
    }

    @Test func anAddressIsReadAsTheSystemReadsIt() async throws {
        try await checkProperty(2_000) { generator in
            let text = generator.mutated(generator.element(Self.addresses), changes: 3, pieces: Self.addressPieces)
            let literal = ScopedIPAddress(text)
            // The system accepts only zones of existing interfaces.
            if literal?.zoneID.isEmpty != false {
                try #require(literal?.bytes == Self.bytes(text), "\(text.debugDescription)")
            }
        }
    }

    @Test func aNetworkHasNoHostBits() async throws {
        try await checkProperty(1_500) { generator in
            let address = generator.mutated(generator.element(Self.addresses), changes: 1, pieces: Self.addressPieces)
            let prefix = generator.text(of: ["0", "-", "8", "1", "32", "33", "64", "128", "129", "x", " "], below: 3)
            let report = ValidationReport(file: "apus.yaml")
            let text = "\(address)/\(prefix)"
            let position = SourceLocation(line: 1, column: 1)
            let found = ConfigurationValue(value: .quoted(text), location: position, keyPath: "a", report: report)
                .addressRanges()
            var expected: [AddressRange] = []
            if let bytes = Self.bytes(address), prefix == "0" || prefix.wholeMatch(of: #/[1-9][0-9]*/#) != nil,
                let bits = Int(prefix), bits <= bytes.count * 8,
                (bits..<bytes.count * 8).allSatisfy({ bytes[$0 / 8] & (0x80 >> UInt8($0 % 8)) == 0 })
            {
                expected = [.network(bytes: bytes, prefix: bits)]
            }
            try #require(found == expected, "\(text.debugDescription)")
            try #require(report.errors.count == (found.isEmpty ? 1 : 0), "\(text.debugDescription): \(report.errors)")
        }
    }

    @Test func endpointsRoundTrip() async throws {
        let samples = [
            "10.0.0.1:80", "[::1]:8080", "a.example:443", "unix:/run/a.sock", "[fe80::1%eth0]:1", "0.0.0.0:0",
        ]
        let pieces = [":", "[", "]", "/", ".", "%", "unix:", "http://", " ", ",", "*", "65536", "0", "-", "é", "\n"]
        let uses = [Endpoint.Purpose.listening, .connecting, .gossip, .advertising, .joining]
        var taken = 0
        try await checkProperty(3_000) { generator in
            let text = generator.mutated(generator.element(samples), changes: 2, pieces: pieces)
            let use = generator.element(uses)
            guard let endpoint = try? Endpoint(text, for: use) else { return }
            taken += 1
            try #require(try Endpoint(endpoint.text, for: use) == endpoint, "\(text.debugDescription)")
            switch endpoint {
            case .ip(_, let port): try #require((use.isBindAddress ? 0...65_535 : 1...65_535).contains(port))
            case .host(_, let port): try #require(use.allowsHostNames && (1...65_535).contains(port))
            case .unix: try #require(use.allowsUnixSockets)
            }
        }
        if FuzzSettings.triesAllSeeds { #expect(taken > 100, "there are good ones") }
    }

    @Test func templatesRoundTrip() async throws {
        let values: [(String, Template.Variable)] = [
            ("client_ip", .clientAddress), ("path", .path), ("header:X-A", .header("x-a")),
            ("cookie:Id", .cookie("Id")), ("7", .group(7)),
            ("query:a b", .parameter("a b")),
        ]
        try await checkProperty(2_000) { generator in
            var (text, parts, literal) = ("", [Template.Part](), "")
            for _ in 0..<generator.below(8) {
                if generator.chance(50) {
                    let fragment = generator.element(["a", "$", "}", "|", "\\", "${nobody}", "${}", "é", "\n"])
                    literal += fragment
                    text += fragment
                } else {
                    let (name, value) = generator.element(values)
                    let fallback = generator.element(["", "-", "a|b", "$", "{"])
                    if !literal.isEmpty { parts.append(.text(literal)) }
                    literal = ""
                    parts.append(.value(value, fallback: fallback))
                    text += "${\(name)\(fallback.isEmpty ? "" : "|\(fallback)")}"
                }
            }
            if !literal.isEmpty { parts.append(.text(literal)) }
            try #require(Template(text).parts == parts, "\(text.debugDescription)")
        }
    }

    @Test func theFullMatchRegexIsEquivalentToTheSearch() async throws {
        let pieces = ["^", "$", "a", "b", ".", ".*", "|", "(a|b)", "[a$|]", #"\$"#, #"\.*"#, "a*", "b?"]
        try await checkProperty(200) { generator in
            let expression = generator.text(of: pieces, below: 5)
            guard let whole = PatternConverter.fullMatchRegexIfAnchored(of: expression),
                let searched = try? Regex(expression)
            else { return }
            let matched = try Regex(whole)
            for _ in 0..<5 {
                let text = generator.text(of: ["a", "b", "$", ".", "|", "c"], below: 5)
                let isFound = text.firstMatch(of: searched) != nil
                try #require(
                    (text.wholeMatch(of: matched) != nil) == isFound,
                    "\(expression) is not \(whole) for \(text)"
                )
            }
        }
    }
}
