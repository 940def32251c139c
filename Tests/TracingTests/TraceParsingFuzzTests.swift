import TestSupport
import Testing

@testable import Tracing

/// Fuzz tests for input from clients and collectors.
@Suite("Fuzzing trace headers and OTLP responses") struct TraceParsingFuzzTests {
    @Test func contextFuzz() async throws {
        let valid = Array("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01".utf8)
        try await checkProperty(2_000) { generator in
            let field = generator.mutated(valid, changes: 2, pieces: ["-", "0", "f", "ff-", " "])
            guard let context = field.withUnsafeBytes({ TraceContext($0) }) else { return }
            var written: [UInt8] = []
            context.withHeaderValue { written = Array($0) }
            try #require(written.withUnsafeBytes { TraceContext($0) } == context)
        }
    }

    @Test func responseFuzz() async throws {
        let response: [UInt8] = [0x0A, 7, 0x08, 2, 0x12, 3, 0x6F, 0x6C, 0x64]
        try await checkProperty(2_000) { generator in
            let part = OTLPPartialSuccess(generator.mutated(response))
            try #require(part.errorMessage.utf8.count <= 1_500)
        }
    }
}
