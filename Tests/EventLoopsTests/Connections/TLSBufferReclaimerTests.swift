import Glibc
import NIOConcurrencyHelpers
import NIOCore
import TestTraits
import Testing

@testable import EventLoops

/// Releasing the pages of NIOSSL's buffers.
///
/// A released page reads as zeros.
@Suite(.sockets, .timeLimit(.minutes(3))) struct TLSBufferReclaimerTests {
    private static let size = 1 << 19
    private static let page = Int(getpagesize())

    /// Returns a buffer filled with ones, with the writer index at `written`.
    private static func buffer(written: Int = size) -> ByteBuffer {
        var buffer = ByteBuffer(repeating: 1, count: Self.size)
        buffer.moveWriterIndex(to: written)
        return buffer
    }

    /// Returns the range from the first zeroed byte to the last.
    private static func lost(of buffer: ByteBuffer) -> Range<Int> {
        buffer.withVeryUnsafeBytes { bytes in
            guard let first = bytes.firstIndex(of: 0), let last = bytes.lastIndex(of: 0) else { return 0..<0 }
            return first..<last + 1
        }
    }

    /// Runs a script on a connection's event loop, and returns what it has found.
    private func play<Found: Sendable>(
        _ script: @escaping @Sendable (TLSBufferReclaimer, SocketConnection) -> Found
    ) async throws -> Found {
        let found = NIOLockedValueBox<Found?>(nil)
        try await RecordedConnection.run(buffer: 4_096) { pair in
            try await pair.call { socket in
                let buffers = TLSBufferReclaimer(of: socket)
                found.withLockedValue { $0 = script(buffers, socket) }
                buffers.cancelIdleCheck()
            }
        }
        return try #require(found.withLockedValue { $0 })
    }

    @Test func sent_output_is_released_after_an_idle_interval() async throws {
        let counts: [Int] = try await self.play { buffers, _ in
            let output = Self.buffer()
            buffers.didEncrypt(output)
            return (0..<2).map { _ in
                buffers.releasePagesIfIdle()
                return Self.lost(of: output).count
            }
        }
        #expect(counts[0] == 0 && counts[1] >= Self.size - Self.page)
    }

    @Test func queued_output_is_kept() async throws {
        let (queued, lost) = try await self.play { buffers, socket in
            let output = Self.buffer()
            buffers.didEncrypt(output)
            socket.send(output)
            for _ in 0..<3 { buffers.releasePagesIfIdle() }
            return (socket.queuedBytes, Self.lost(of: output))
        }
        #expect(queued > 0 && lost.isEmpty)
    }

    @Test(arguments: [1, 4_096, 70_001]) func only_pages_after_the_delivered_input_are_released(count: Int) async throws
    {
        let lost = try await self.play { buffers, _ in
            let input = Self.buffer(written: count)
            buffers.didDecrypt(input)
            for _ in 0..<2 { buffers.releasePagesIfIdle() }
            return Self.lost(of: input)
        }
        #expect((count..<count + Self.page).contains(lost.lowerBound))
    }

    @Test func reused_buffers_are_kept() async throws {
        let (output, input) = try await self.play { buffers, _ in
            let (output, input) = (Self.buffer(), Self.buffer(written: 1))
            buffers.didEncrypt(output)
            buffers.didDecrypt(input)
            buffers.willEncrypt()
            buffers.willDecrypt()
            for _ in 0..<2 { buffers.releasePagesIfIdle() }
            return (Self.lost(of: output), Self.lost(of: input))
        }
        #expect(output.isEmpty && input.isEmpty)
    }

    @Test func only_a_large_message_causes_a_second_release() async throws {
        let wereReclaimed: [Bool] = try await self.play { buffers, _ in
            [100, 100, Self.page + 1].map { written in
                let output = Self.buffer(written: written)
                buffers.didEncrypt(output)
                for _ in 0..<2 { buffers.releasePagesIfIdle() }
                return !Self.lost(of: output).isEmpty
            }
        }
        #expect(wereReclaimed == [true, false, true])
    }
}
