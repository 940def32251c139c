import HTTPWire
import TestSupport
import Testing

@Suite("Chunked bodies, against a reference")
struct ChunkedFuzzTests {
    /// A valid body.
    private func body(_ generator: inout FuzzInputGenerator) -> [UInt8] {
        var body: [UInt8] = []
        for _ in 0..<Int.random(in: 0..<5, using: &generator) {
            let size = Int.random(in: 1...40, using: &generator)
            body += line(size, &generator)
            body += (0..<size).map { _ in UInt8.random(in: 0...255, using: &generator) }
            body += [13, 10]
        }
        body += line(0, &generator)
        for index in 0..<Int.random(in: 0..<3, using: &generator) {
            body += latin1(Bool.random(using: &generator) ? "X-\(index): y\r\n" : "Content-Length: \(index)\r\n")
        }
        return body + [13, 10]
    }

    private func line(_ size: Int, _ generator: inout FuzzInputGenerator) -> [UInt8] {
        let zeros = String(repeating: "0", count: Int.random(in: 0...10, using: &generator) == 0 ? 3 : 0)
        let extensions =
            ["", "", "", " ", " ; a\t=b", ";a", ";a=b", ";a=\"b;c\\\"\""].randomElement(using: &generator) ?? ""
        let digits = String(size, radix: 16, uppercase: Bool.random(using: &generator))
        return latin1(zeros + digits + extensions + "\r\n")
    }

    private func parts(_ content: [UInt8], _ generator: inout FuzzInputGenerator) -> [Int] {
        generator.randomChunks(of: content).map(\.count)
    }

    @Test("splitting a valid body does not change its payload or output")
    func splits() async throws {
        try await checkProperty(300) { generator in
            let body = body(&generator)
            let content = body + latin1("GET / HTTP/1.1\r\n")
            let reference = try #require(ReferenceChunkedDecoder(content))
            let whole = ChunkedDecoderTests.decode(content)
            try #require(whole.hasEnded && whole.error == nil)
            try #require(whole.payload == reference.payload)
            try #require(whole.length == body.count && reference.length == body.count)
            try #require(ChunkedDecoderTests.decode(content, parts: parts(content, &generator)) == whole)
            let trusted = ChunkedDecoderTests.decode(content, from: .backend, parts: parts(content, &generator))
            try #require(trusted.forwarded == whole.forwarded && trusted.length == whole.length)
            let again = ChunkedDecoderTests.decode(whole.forwarded)
            try #require(again.forwarded == whole.forwarded, "what is forwarded is canonical")
            try #require(again.payload == whole.payload && again.length == whole.forwarded.count)
        }
    }

    @Test("a mutated body is accepted if and only if the reference accepts it")
    func mutations() async throws {
        let signs = "\r\n;=\"\\ \t0aAgG:-\0\u{7F}".map(String.init) + ["\r\n", "\r", "\n", "0\r\n", "\u{FF}"]
        try await checkProperty(1_000) { generator in
            let content = generator.mutated(body(&generator), changes: 2, pieces: signs)
            let decoded = ChunkedDecoderTests.decode(content, parts: parts(content, &generator))
            let reference = ReferenceChunkedDecoder(content)
            try #require(decoded.hasEnded == (reference != nil), "\(text(content).debugDescription)")
            if let reference {
                try #require(decoded.payload == reference.payload && decoded.length == reference.length)
            }
            let lenient = ChunkedDecoderTests.decode(content, from: .backend, parts: parts(content, &generator))
            guard lenient.hasEnded else { return }
            let clean = ReferenceChunkedDecoder(lenient.forwarded)
            try #require(clean?.payload == lenient.payload, "\(text(content).debugDescription)")
            try #require(clean?.length == lenient.forwarded.count)
        }
    }
}
