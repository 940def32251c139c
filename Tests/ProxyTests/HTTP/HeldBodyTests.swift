import HTTPWire
import NIOCore
import Testing

@testable import Proxy

@Suite struct RoutingBodyInspectorTests {
    private func held(_ framing: RequestFraming, limit: Int = 10) -> RoutingBodyInspector {
        let limits = HeadLimits(headerSize: 1_024, headerFields: 10)
        let head = ByteBuffer(string: "head")
        return RoutingBodyInspector(head: head, headLimits: limits, framing: framing, limit: limit, routingCost: 0)
    }

    @Test(arguments: ["3\r\nabc\r\n4;x=y\r\ndefg\r\n0\r\nT: 1\r\n\r\nGET /next", "7\r\nabcdefg\r\n0\r\n\r\n"])
    func a_body_is_gathered_however_it_comes(text: String) {
        let bytes = Array(text.utf8)
        for step in 1...bytes.count {
            var held = self.held(.chunked)
            var progress = RoutingBodyInspector.Progress.needsMore
            var end = 0
            while progress == .needsMore, end < bytes.count {
                end = min(end + step, bytes.count)
                progress = held.look(at: ByteBuffer(bytes: bytes[..<end]))
            }
            #expect(progress == .complete && String(buffer: held.payload) == "abcdefg", "steps of \(step)")
        }
    }

    @Test func a_length_is_kept_to() {
        var held = self.held(.length(5))
        #expect(held.look(at: ByteBuffer(string: "abc")) == .needsMore)
        #expect(held.look(at: ByteBuffer(string: "abcdeGET")) == .complete)
        #expect(String(buffer: held.payload) == "abcde")
        #expect(held.heldBytes == 14)
    }

    @Test func too_long_is_told_at_once() {
        var held = self.held(.chunked)
        #expect(held.look(at: ByteBuffer(string: "b\r\n0123456789")) == .needsMore)
        #expect(held.look(at: ByteBuffer(string: "b\r\n0123456789a")) == .tooLong)
        var whole = self.held(.chunked)
        #expect(whole.look(at: ByteBuffer(string: "b\r\n0123456789a\r\n0\r\n\r\n")) == .tooLong)
    }

    @Test func framing_without_payload_is_bounded_too() {
        var held = self.held(.chunked, limit: 100_000)
        let extended = "1;x=\(String(repeating: "y", count: 200))\r\na\r\n"
        var bytes = ByteBuffer()
        var progress = RoutingBodyInspector.Progress.needsMore
        for _ in 0..<2_000 where progress == .needsMore {
            bytes.writeString(extended)
            progress = held.look(at: bytes)
        }
        #expect(progress == .tooLong)
        #expect(bytes.readableBytes < 220_000)
    }

    @Test func broken_framing_is_told() {
        var held = self.held(.chunked)
        #expect(held.look(at: ByteBuffer(string: "3\r\nabcX")) == .failed)
    }
}
