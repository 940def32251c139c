import NIOCore
import TestTraits
import Testing

@testable import EventLoops

@Suite("Buffer ring", .sockets)
struct BufferRingTests {
    private func fill(_ ring: inout BufferRing, _ text: String) -> (bytes: ByteBuffer, memory: UnsafeRawPointer?) {
        var buffer = ring.take()
        #expect(buffer.readableBytes == 0)
        buffer.writeString(text)
        let memory = buffer.withUnsafeReadableBytes { $0.baseAddress }
        ring.recycle(buffer)
        return (buffer, memory)
    }

    @Test("one buffer is reused if its bytes are sent at once")
    func one() {
        var ring = BufferRing()
        let addresses = (0..<3).map { number in self.fill(&ring, "\(number)").memory }
        #expect(addresses[1] == addresses[0] && addresses[2] == addresses[0])
    }

    @Test("retained bytes are not overwritten, and their memory is reused afterwards")
    func kept() {
        var ring = BufferRing()
        var kept = (0..<100).map { number in self.fill(&ring, "\(number)").bytes }
        #expect(kept.map { String(buffer: $0) } == (0..<100).map { "\($0)" })
        let memory = Set(kept.suffix(64).map { $0.withUnsafeReadableBytes { $0.baseAddress } })
        kept = []
        // Nothing is retained now, so the last buffer is reused each time.
        for _ in 0..<3 { #expect(memory.contains(self.fill(&ring, "more").memory)) }
    }
}
