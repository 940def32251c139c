import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import Backends

@Suite(.sockets) struct GRPCHealthResponseTests {
    /// Returns the outcome of a response with this message and these trailers.
    private func outcome(_ message: [UInt8], _ fields: String = "grpc-status: 0\r\n") -> GRPCHealthCodec.Outcome? {
        var response = GRPCHealthCodec()
        var text = ByteBuffer(string: "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
        if !message.isEmpty {
            text.writeString("\(String(message.count, radix: 16))\r\n")
            text.writeBytes(message)
            text.writeString("\r\n")
        }
        text.writeString("0\r\n\(fields)\r\n")
        // Deliver the response in two reads.
        if let part = text.readSlice(length: text.readableBytes / 2) { #expect(response.read(part) == nil) }
        return response.read(text)
    }

    @Test func theRequestEncodesTheServiceName() {
        #expect(Array(GRPCHealthCodec.encodeRequest(service: "").readableBytesView) == [0, 0, 0, 0, 0])
        let named = Array(GRPCHealthCodec.encodeRequest(service: "a.B").readableBytesView)
        #expect(named == [0, 0, 0, 0, 5, 0x0A, 3] + Array("a.B".utf8))
        let huge = GRPCHealthCodec.encodeRequest(service: String(repeating: "x", count: 16_384))
        #expect(huge.getBytes(at: 5, length: 5) == [0x0A, 0x80, 0x80, 0x01, 0x78])
        let long = Array(GRPCHealthCodec.encodeRequest(service: String(repeating: "x", count: 200)).readableBytesView)
        #expect(long.prefix(8) == [0, 0, 0, 0, 203, 0x0A, 0xC8, 0x01])
    }

    @Test func onlyServingIsHealthy() {
        #expect(outcome([0, 0, 0, 0, 2, 8, 1]) == .serving)
        #expect(outcome([0, 0, 0, 0, 2, 8, 2]) == .failed("gRPC: not serving"))
        #expect(outcome([0, 0, 0, 0, 2, 8, 3]) == .failed("gRPC: unknown service"))
        #expect(outcome([0, 0, 0, 0, 0]) == .failed("gRPC: serving status unknown"))
        #expect(outcome([]) == .failed("gRPC: serving status unknown"))
    }

    @Test func aNonzeroGRPCStatusFails() {
        let fields = "grpc-status: 12\r\ngrpc-message: unknown method\r\n"
        #expect(outcome([], fields) == .failed("gRPC: status 12 (unknown method)"))
        #expect(outcome([0, 0, 0, 0, 2, 8, 1], fields) == .failed("gRPC: status 12 (unknown method)"))
        #expect(outcome([0, 0, 0, 0, 2, 8, 1], "") == .failed("gRPC: response has no grpc-status"))
        // A trailers-only response has the status in its head.
        var response = GRPCHealthCodec()
        let head = ByteBuffer(string: "HTTP/1.1 200 OK\r\ngrpc-status: 5\r\nContent-Length: 0\r\n\r\n")
        #expect(response.read(head) == .failed("gRPC: status 5"))
        var other = GRPCHealthCodec()
        let rejection = ByteBuffer(string: "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n")
        #expect(other.read(rejection) == .failed("gRPC: unexpected HTTP status 404"))
    }

    @Test func anOversizedResponseFails() {
        #expect(outcome([UInt8](repeating: 0, count: 2_000)) == .failed("gRPC: invalid response"))
    }

    @Test func aMalformedMessageFails() {
        for message: [UInt8] in [
            [0], [0, 0, 0, 0], [1, 0, 0, 0, 2, 8, 1], [0, 0, 0, 0, 3, 8, 1], [0, 0, 0, 0, 2, 8, 1, 0],
            [0, 0, 0, 0, 2, 8, 0x81],
            [0, 0, 0, 0, 2, 15, 1], [0, 0, 0, 0, 2, 0x12, 5],
        ] {
            #expect(outcome(message) == .failed("gRPC: invalid response"), "\(message)")
        }
    }

    private static func varint(_ value: UInt64) -> [UInt8] {
        value < 0x80 ? [UInt8(value)] : [UInt8(value & 0x7F) | 0x80] + varint(value >> 7)
    }

    /// Surrounds the status with unknown fields, as a later protocol version might.
    @Test func theLastStatusFieldWinsFuzz() async throws {
        try await checkProperty(1_000) { generator in
            var (message, state) = ([UInt8](), UInt64(0))
            for _ in 0..<generator.below(5) {
                let field = UInt64(2 + generator.below(3_000))
                switch generator.below(5) {
                case 0: message += Self.varint(field << 3) + Self.varint(generator.next())
                case 1: message += Self.varint(field << 3 | 1) + [UInt8](repeating: 8, count: 8)
                case 2:
                    let bytes = generator.bytes(below: 200)
                    message += Self.varint(field << 3 | 2) + Self.varint(UInt64(bytes.count)) + bytes
                case 3: message += Self.varint(field << 3 | 5) + [8, 1, 8, 1]
                default:
                    state = UInt64(generator.below(5))
                    message += [8] + Self.varint(state)
                }
            }
            let whole = [0, 0, 0, UInt8(message.count >> 8), UInt8(message.count & 0xFF)] + message
            let expected: [GRPCHealthCodec.Outcome] = [
                .failed("gRPC: serving status unknown"), .serving, .failed("gRPC: not serving"),
                .failed("gRPC: unknown service"), .failed("gRPC: serving status unknown"),
            ]
            try #require(outcome(whole) == expected[Int(state)], "\(whole)")
            // A truncated message is invalid, and mutated ones must not crash.
            if !message.isEmpty { try #require(outcome(Array(whole.dropLast())) == .failed("gRPC: invalid response")) }
            _ = outcome(generator.mutated(whole, pieces: ["\0", "\u{8}\u{1}"]))
        }
    }
}
