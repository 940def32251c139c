import NIOCore
import TestTraits
import Testing

@testable import EventLoops

@Suite(.sockets) struct TLSWriteQueueTests {
    /// Returns the chunk sizes produced for buffers of these sizes, and verifies their content.
    private func sizes(_ buffers: Int...) -> [Int] {
        var queue = TLSWriteQueue()
        var all: [UInt8] = []
        for size in buffers {
            let bytes = (0..<size).map { UInt8(truncatingIfNeeded: $0 &+ all.count) }
            queue.append(ByteBuffer(bytes: bytes))
            all += bytes
        }
        var sizes: [Int] = []
        var sent: [UInt8] = []
        while let chunk = queue.takeNextChunkToSend() {
            sizes.append(chunk.readableBytes)
            sent += chunk.readableBytesView
        }
        #expect(sent == all)
        return sizes
    }

    @Test func a_large_write_is_split() {
        #expect(self.sizes(65_536) == [32_256, 32_256, 1_024])
        #expect(self.sizes(32_256, 32_257) == [32_256, 32_256, 1])
    }

    @Test func small_writes_are_coalesced() {
        #expect(self.sizes(200, 2_000, 0, 14_184, 1) == [16_384, 1])
        #expect(self.sizes(200, 40_000) == [200, 32_256, 7_744])
        #expect(self.sizes() == [] && self.sizes(0) == [])
    }

    @Test func appends_during_a_flush_keep_their_order() {
        var queue = TLSWriteQueue()
        queue.append(ByteBuffer(string: String(repeating: "a", count: 40_000)))
        #expect(queue.takeNextChunkToSend()?.readableBytes == 32_256)
        queue.append(ByteBuffer(string: "b"))
        #expect(queue.takeNextChunkToSend().map { String(buffer: $0) } == String(repeating: "a", count: 7_744) + "b")
        #expect(queue.takeNextChunkToSend() == nil)
        queue.append(ByteBuffer(string: "c"))
        queue.removeAll()
        #expect(queue.takeNextChunkToSend() == nil)
    }
}
