import HTTPWire
import NIOCore
import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct RoutingBodyInspectorTests {
    private func inspector(_ framing: RequestFraming, limit: Int = 10) -> RoutingBodyInspector {
        let head = ByteBuffer(string: "head")
        return RoutingBodyInspector(
            head: head,
            framing: framing,
            maxPayloadBytes: limit,
            spentMatchBudget: 0
        )
    }

    @Test(arguments: ["3\r\nabc\r\n4;x=y\r\ndefg\r\n0\r\nT: 1\r\n\r\nGET /next", "7\r\nabcdefg\r\n0\r\n\r\n"])
    func body_is_decoded_for_any_read_size(text: String) {
        let bytes = Array(text.utf8)
        for step in 1...bytes.count {
            var inspector = self.inspector(.chunked)
            var progress = RoutingBodyInspector.Progress.needsMore
            var end = 0
            while progress == .needsMore, end < bytes.count {
                end = min(end + step, bytes.count)
                progress = inspector.scan(input: ByteBuffer(bytes: bytes[..<end]))
            }
            #expect(progress == .complete && String(buffer: inspector.decodedBody) == "abcdefg", "steps of \(step)")
        }
    }

    @Test func reading_stops_at_content_length() {
        var inspector = self.inspector(.length(5))
        #expect(inspector.scan(input: ByteBuffer(string: "abc")) == .needsMore)
        #expect(inspector.scan(input: ByteBuffer(string: "abcdeGET")) == .complete)
        #expect(String(buffer: inspector.decodedBody) == "abcde")
        #expect(inspector.bufferedBytes == 14)
    }

    @Test func oversized_body_is_reported_immediately() {
        var inspector = self.inspector(.chunked)
        #expect(inspector.scan(input: ByteBuffer(string: "b\r\n0123456789")) == .needsMore)
        #expect(inspector.scan(input: ByteBuffer(string: "b\r\n0123456789a")) == .tooLong)
        var whole = self.inspector(.chunked)
        #expect(whole.scan(input: ByteBuffer(string: "b\r\n0123456789a\r\n0\r\n\r\n")) == .tooLong)
    }

    @Test func framing_without_payload_is_bounded_too() {
        var inspector = self.inspector(.chunked, limit: 100_000)
        let extended = "1;x=\(String(repeating: "y", count: 200))\r\na\r\n"
        var bytes = ByteBuffer()
        var progress = RoutingBodyInspector.Progress.needsMore
        for _ in 0..<2_000 where progress == .needsMore {
            bytes.writeString(extended)
            progress = inspector.scan(input: bytes)
        }
        #expect(progress == .tooLong)
        #expect(bytes.readableBytes < 220_000)
    }

    @Test func invalid_framing_is_reported() {
        var inspector = self.inspector(.chunked)
        #expect(inspector.scan(input: ByteBuffer(string: "3\r\nabcX")) == .failed)
    }
}
