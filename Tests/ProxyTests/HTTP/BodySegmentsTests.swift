import NIOCore
import Testing

@testable import Proxy

struct BodySegmentsTests {
    @Test func kept_and_copied_chunks_are_read_back_from_any_offset() throws {
        var (segments, payload) = (BodySegments(), ByteBuffer())
        for (index, size) in [10, 131_072, 131_000, 70_000, 1, 65_536, 40_000, 5].enumerated() {
            let chunk = ByteBuffer(repeating: UInt8(index), count: size)
            segments.append(chunk)
            payload.writeImmutableBuffer(chunk)
        }
        #expect(segments.finished.map(\.readableBytes) == [10, 131_072, 131_000, 65_536, 4_465, 65_536])
        #expect(segments.finished.allSatisfy { $0.storageCapacity <= 2 * $0.readableBytes })
        segments.removeFirst(2)
        #expect(segments.range == 131_082..<payload.readableBytes && segments.segment(at: 131_081) == nil)
        for offset in Array(stride(from: 131_082, to: payload.readableBytes, by: 9_973)) + [262_081, 262_082] {
            let segment = try #require(segments.segment(at: offset))
            #expect(segment.readableBytes > 0 && segment == payload.getSlice(at: offset, length: segment.readableBytes))
        }
    }
}
