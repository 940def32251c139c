import NIOCore
import TestTraits
import Testing

@testable import HTTPWire
@testable import Proxy

@Suite(.sockets) struct ResponseDrainerTests {
    private func drainer(_ framing: ResponseFraming, keepAlive: Bool = true) -> ResponseDrainer? {
        var head = ResponseHead()
        head.framing = framing
        head.keepAlive = keepAlive
        return ResponseDrainer(head)
    }

    @Test func only_small_keep_alive_responses_are_drained() {
        #expect(self.drainer(.none) != nil)
        #expect(self.drainer(.length(65_536)) != nil)
        #expect(self.drainer(.length(65_537)) == nil)
        #expect(self.drainer(.length(1), keepAlive: false) == nil)
    }

    @Test func empty_body_is_drained_immediately() throws {
        for framing in [ResponseFraming.none, .length(0)] {
            let drainer = try #require(self.drainer(framing))
            #expect(drainer.isComplete && drainer.tryDiscardBody(ByteBuffer()))
        }
    }

    @Test(arguments: ["3\r\nabc\r\n4;x=y\r\ndefg\r\n0\r\nT: 1\r\n\r\n", "0\r\n\r\n"])
    func chunked_body_is_drained_for_any_read_size(text: String) throws {
        let bytes = Array(text.utf8)
        for step in 1...bytes.count {
            let drainer = try #require(self.drainer(.chunked))
            for start in stride(from: 0, to: bytes.count, by: step) {
                #expect(!drainer.isComplete)
                #expect(drainer.tryDiscardBody(ByteBuffer(bytes: bytes[start..<min(start + step, bytes.count)])))
            }
            #expect(drainer.isComplete, "steps of \(step)")
        }
    }

    @Test func extra_bytes_or_invalid_framing_prevent_reuse() throws {
        for (framing, text) in [(ResponseFraming.length(3), "abcd"), (.none, "H"), (.chunked, "x\r\n")] {
            let drainer = try #require(self.drainer(framing))
            #expect(!drainer.tryDiscardBody(ByteBuffer(string: text)))
        }
    }

    @Test func draining_stops_at_the_size_limit() throws {
        let drainer = try #require(self.drainer(.chunked))
        let chunk = ByteBuffer(string: "1000\r\n" + String(repeating: "x", count: 4_096) + "\r\n")
        let read = (0..<100).prefix { _ in drainer.tryDiscardBody(chunk) }
        #expect(read.count == 16)
    }
}
