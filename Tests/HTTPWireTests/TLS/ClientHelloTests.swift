import HTTPWire
import TestSupport
import Testing

@Suite("ClientHellos")
struct ClientHelloTests {
    private typealias Samples = HelloSamples

    /// Parses input that arrives in one read.
    private static func read(_ bytes: [UInt8]) -> ClientHelloReader.Outcome {
        var reader = ClientHelloReader()
        let guarded = GuardedBytes(bytes)
        return withExtendedLifetime(guarded) { reader.read(guarded.bytes) }
    }

    private static func hello(_ name: String?, _ protocols: String...) -> ClientHelloReader.Outcome {
        .complete(ClientHello(serverName: name, alpnProtocols: protocols))
    }

    /// The expected result for a TLS 1.3 client.
    private static func newHello(_ name: String?, _ protocols: String...) -> ClientHelloReader.Outcome {
        var hello = ClientHello(serverName: name, alpnProtocols: protocols)
        hello.supportsTLS13 = true
        return .complete(hello)
    }

    @Test("hellos from real clients parse, with lowercase server names")
    func programs() {
        #expect(Self.read(Samples.openSSL) == Self.newHello("db.example.com", "postgresql", "h2"))
        #expect(Self.read(Samples.openSSLWithTLS12) == Self.hello("old.example.com"))
        #expect(Self.read(Samples.nameless) == Self.newHello(nil))
        #expect(Self.read(Samples.curl) == Self.newHello("www.example.com", "h2", "http/1.1"))
    }

    @Test("a hello may be split across any reads and records")
    func pieces() {
        for sample in [Samples.openSSL, Samples.curl, Samples.nameless] {
            let whole = Self.read(sample)
            var reader = ClientHelloReader()
            for count in 0..<sample.count {
                let guarded = GuardedBytes(Array(sample[..<count]))
                #expect(withExtendedLifetime(guarded) { reader.read(guarded.bytes) } == .incomplete)
            }
            #expect(sample.withUnsafeBytes { reader.read($0) } == whole)
            let message = Array(sample.dropFirst(5))
            for size in [1, 2, 3, 7, 100, 255, 500] {
                #expect(Self.read(Samples.records(message, of: size)) == whole, "records of \(size)")
            }
        }
    }

    @Test("bytes after the hello are ignored")
    func bytesBehind() {
        #expect(Self.read(Samples.openSSL + [20, 3, 3, 0, 1, 1]) == Self.read(Samples.openSSL))
    }

    @Test("a hello without extensions has no SNI or ALPN")
    func noExtensions() {
        #expect(Self.read(Samples.records(Samples.message(nil))) == Self.hello(nil))
        #expect(Self.read(Samples.hello()) == Self.hello(nil))
    }

    @Test("GREASE values and Encrypted ClientHello are skipped")
    func grease() {
        let grease: [UInt8] = [0x0A, 0x0A, 0, 0]
        // With Encrypted ClientHello, only the public name is visible.
        let encrypted: [UInt8] = [0xFE, 0x0D] + Samples.vector(2, [UInt8](repeating: 9, count: 250))
        let bytes = Samples.hello(grease, encrypted, Samples.serverName("public.example."), Samples.protocols(["\n\n"]))
        #expect(Self.read(bytes) == Self.hello("public.example", "\n\n"))
    }

    @Test("other protocols are rejected at the first mismatching byte")
    func others() {
        for text in [
            "GET / HTTP/1.1\r\n", "PING\r\n", "\u{0}\u{0}\u{0}\u{8}\u{4}\u{D2}\u{16}\u{2F}", "\u{16}\u{2}", "\u{80}",
        ] {
            #expect(Self.read(latin1(text)) == .absent, "\(text.debugDescription)")
        }
        // A different handshake message, an empty record, and an oversized record.
        #expect(Self.read([22, 3, 1, 0, 1, 2]) == .absent)
        #expect(Self.read([22, 3, 1, 0, 0]) == .absent)
        #expect(Self.read([22, 3, 1, 0x40, 1]) == .absent)
        #expect(Self.read([]) == .incomplete)
    }

    @Test("the message size and total record size are limited")
    func bounds() {
        func padded(_ count: Int) -> [UInt8] {
            let name = Samples.serverName("a.example")
            let rest = count - Samples.message(name).count
            return Samples.message(name + [0, 21] + Samples.vector(2, [UInt8](repeating: 0, count: rest - 4)))
        }
        let longest = padded(ClientHelloReader.maxClientHelloLength + 4)
        #expect(Self.read(Samples.records(longest)) == Self.hello("a.example"))
        #expect(Self.read(Samples.records(padded(ClientHelloReader.maxClientHelloLength + 5))) == .absent)
        #expect(Self.read(Samples.records(longest, of: 1)) == .absent)
    }

    @Test("ambiguous hellos are rejected")
    func malformed() {
        let name = Samples.serverName("a.example")
        let list = Samples.vector(2, [0] + Samples.vector(2, latin1("a.example")))
        let two = Samples.vector(2, Array(list.dropFirst(2)) + Array(list.dropFirst(2)))
        let wrong: [[UInt8]] = [
            name + name, Samples.protocols(["h2"]) + Samples.protocols(["h2"]), Samples.protocols([]),
            Samples.protocols([""]), Samples.serverName(""), Samples.serverName("a b"),
            Samples.serverName("a\u{0}.example"),
            Samples.serverName(String(repeating: "a", count: 256)), [0, 0] + Samples.vector(2, two),
            [0, 0] + Samples.vector(2, list + [0]), [0, 0, 0, 9, 1], [0],
        ]
        for extensions in wrong { #expect(Self.read(Samples.hello(extensions)) == .absent, "\(extensions)") }
        var behind = Samples.message(name)
        behind.append(0)
        behind[3] += 1
        #expect(Self.read(Samples.records(behind)) == .absent)
    }

    @Test("mutated hellos cause no out-of-bounds reads and parse the same whole or split")
    func mutationFuzz() async throws {
        let samples = [
            Samples.openSSL, Samples.openSSLWithTLS12, Samples.curl,
            Samples.records(Array(Samples.curl.dropFirst(5)), of: 60),
            Samples.hello(Samples.serverName("a.example"), Samples.protocols(["h2", "http/1.1"])),
        ]
        try await checkProperty(2_000) { generator in
            let bytes = generator.mutated(
                generator.element(samples),
                pieces: ["\0", "\0\0", "\u{1}", "\u{16}\u{3}\u{1}", "h2"]
            )
            let whole = Self.read(bytes)
            if case .complete(let hello) = whole {
                try #require(hello.serverName?.isEmpty != true && !hello.alpnProtocols.contains(""))
            }
            var reader = ClientHelloReader()
            var outcome = ClientHelloReader.Outcome.incomplete
            var available: [UInt8] = []
            for chunk in generator.randomChunks(of: bytes) where outcome == .incomplete {
                available += chunk
                let guarded = GuardedBytes(available)
                outcome = withExtendedLifetime(guarded) { reader.read(guarded.bytes) }
            }
            try #require(outcome == whole)
        }
    }
}
