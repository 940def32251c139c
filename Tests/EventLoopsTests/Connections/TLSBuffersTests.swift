import Glibc
import NIOCore
import Testing

@testable import EventLoops

/// The pages of the TLS library's buffers; one that was given back reads as zeros.
@Suite(.timeLimit(.minutes(3))) struct TLSBuffersTests {
    private static let size = 1 << 19
    private static let page = Int(getpagesize())

    /// A buffer whose memory is all ones, and of which so many bytes count as written.
    private static func buffer(written: Int = size) -> ByteBuffer {
        var buffer = ByteBuffer(repeating: 1, count: Self.size)
        buffer.moveWriterIndex(to: written)
        return buffer
    }

    /// The offsets of the first and the last byte that were lost; nil where none was.
    private static func lost(of buffer: ByteBuffer) -> ClosedRange<Int>? {
        buffer.withVeryUnsafeBytes { bytes in
            guard let first = bytes.firstIndex(of: 0), let last = bytes.lastIndex(of: 0) else { return nil }
            return first...last
        }
    }

    private func play(_ script: @escaping @Sendable (TLSBuffers, SocketConnection) -> Void) async throws {
        try await NotedConnection.run(buffer: 4_096) { pair in
            try await pair.call { socket in
                let buffers = TLSBuffers(of: socket)
                script(buffers, socket)
                buffers.end()
            }
        }
    }

    @Test func sent_output_is_given_back_after_a_whole_interval_without_use() async throws {
        try await self.play { buffers, _ in
            let output = Self.buffer()
            buffers.encrypted(output)
            buffers.check()
            #expect(Self.lost(of: output) == nil)
            buffers.check()
            #expect(Self.lost(of: output)?.count ?? 0 >= Self.size - Self.page)
        }
    }

    @Test func output_that_waits_for_the_other_side_stays() async throws {
        try await self.play { buffers, socket in
            let output = Self.buffer()
            buffers.encrypted(output)
            socket.send(output)
            for _ in 0..<3 { buffers.check() }
            #expect(socket.queuedBytes > 0 && Self.lost(of: output) == nil)
        }
    }

    @Test(arguments: [1, 4_096, 70_001]) func delivered_input_stays_and_the_rest_goes(count: Int) async throws {
        try await self.play { buffers, _ in
            let input = Self.buffer(written: count)
            buffers.decrypted(input)
            for _ in 0..<2 { buffers.check() }
            #expect((count..<count + Self.page).contains(Self.lost(of: input)?.lowerBound ?? 0))
        }
    }

    @Test func buffers_that_the_library_uses_again_stay() async throws {
        try await self.play { buffers, _ in
            let (output, input) = (Self.buffer(), Self.buffer(written: 1))
            buffers.encrypted(output)
            buffers.decrypted(input)
            buffers.willEncrypt()
            buffers.willDecrypt()
            for _ in 0..<2 { buffers.check() }
            #expect(Self.lost(of: output) == nil && Self.lost(of: input) == nil)
        }
    }

    @Test func only_a_large_message_has_pages_given_back_a_second_time() async throws {
        try await self.play { buffers, _ in
            for (written, isGivenBack) in [(100, true), (100, false), (Self.page + 1, true)] {
                let output = Self.buffer(written: written)
                buffers.encrypted(output)
                for _ in 0..<2 { buffers.check() }
                #expect((Self.lost(of: output) != nil) == isGivenBack)
            }
        }
    }
}
