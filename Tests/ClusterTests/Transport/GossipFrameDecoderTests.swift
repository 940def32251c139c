import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import Cluster

@Suite("Frames", .gossip)
struct GossipFrameDecoderTests {
    private func progress(_ buffer: inout GossipFrameDecoder, _ bytes: [UInt8]) -> GossipFrameDecoder.Progress {
        buffer.append(ByteBuffer(bytes: bytes))
        return buffer.next()
    }

    @Test("a frame is reassembled from chunks of any size", arguments: 1...20)
    func splitInput(size: Int) {
        let frame = (0..<50).map { UInt8($0) }
        let bytes = Array(GossipFrameDecoder.encode(frame, allocator: ByteBufferAllocator()).readableBytesView)
        var buffer = GossipFrameDecoder(maxSize: 50, headerSize: 10)
        var events: [GossipFrameDecoder.Progress] = []
        for start in stride(from: 0, to: bytes.count, by: size) {
            buffer.append(ByteBuffer(bytes: bytes[start..<min(start + size, bytes.count)]))
            while true {
                let event = buffer.next()
                if event == .incomplete { break }
                events.append(event)
                if case .complete = event { break }
            }
        }
        #expect(events == [.header(Array(frame[..<10])), .complete(frame)])
    }

    @Test("a frame shorter than the header size is returned whole as the header")
    func short() {
        var buffer = GossipFrameDecoder(maxSize: 50, headerSize: 10)
        #expect(self.progress(&buffer, [0, 0, 0, 2, 7, 8]) == .header([7, 8]))
        #expect(buffer.next() == .complete([7, 8]))
    }

    @Test("an empty or oversized frame is rejected by its length prefix")
    func limits() {
        for (length, isTaken) in [([0, 0, 0, 50], true), ([0, 0, 0, 51], false), ([255, 255, 255, 255], false)]
            as [([UInt8], Bool)]
        {
            var buffer = GossipFrameDecoder(maxSize: 50, headerSize: 10)
            #expect(self.progress(&buffer, Array(length[..<3])) == .incomplete)
            #expect(self.progress(&buffer, [length[3]]) == (isTaken ? .incomplete : .oversized))
        }
        var buffer = GossipFrameDecoder(maxSize: 50, headerSize: 10)
        #expect(self.progress(&buffer, [0, 0, 0, 0]) == .oversized)
    }

    @Test("any input yields a frame as soon as it is complete, or is rejected by its length")
    func frameFuzz() async throws {
        try await checkProperty(2_000) { generator in
            let (maxSize, beginningSize) = (1 + generator.below(80), 1 + generator.below(40))
            let frame = generator.bytes(below: 100)
            var bytes = Array(GossipFrameDecoder.encode(frame, allocator: ByteBufferAllocator()).readableBytesView)
            if generator.chance(20) { bytes[generator.below(4)] = UInt8(generator.below(256)) }
            let length = bytes[..<4].reduce(0) { $0 << 8 | Int($1) }
            var buffer = GossipFrameDecoder(maxSize: maxSize, headerSize: beginningSize)
            var (count, events) = (0, [GossipFrameDecoder.Progress]())
            for chunk in generator.randomChunks(of: bytes) {
                buffer.append(ByteBuffer(bytes: chunk))
                count += chunk.count
                var event = buffer.next()
                while case .header = event {
                    events.append(event)
                    event = buffer.next()
                }
                let isWhole = count >= 4 && (length == 0 || length > maxSize || count >= 4 + length)
                try #require((event != .incomplete) == isWhole)
                guard event == .incomplete else {
                    events.append(event)
                    break
                }
            }
            let content = Array(bytes[4...].prefix(length))
            let beginning = Array(content.prefix(beginningSize))
            if length == 0 || length > maxSize {
                try #require(events == [.oversized])
            } else if content.count == length {
                try #require(events == [.header(beginning), .complete(content)])
            } else {
                try #require(events == (beginning.count == min(beginningSize, length) ? [.header(beginning)] : []))
            }
        }
    }
}
