import NIOCore
import Testing

@testable import HTTPWire
@testable import Proxy

@Suite struct ResponseDrainerTests {
    private func answer(_ framing: ResponseFraming, keepAlive: Bool = true) -> ResponseDrainer? {
        var head = ResponseHead()
        head.framing = framing
        head.keepAlive = keepAlive
        return ResponseDrainer(head)
    }

    @Test func only_an_answer_with_a_near_end_is_read() {
        #expect(self.answer(.none) != nil)
        #expect(self.answer(.length(65_536)) != nil)
        #expect(self.answer(.length(65_537)) == nil)
        #expect(self.answer(.length(1), keepAlive: false) == nil)
    }

    @Test func an_answer_without_a_body_is_read_at_once() throws {
        for framing in [ResponseFraming.none, .length(0)] {
            let answer = try #require(self.answer(framing))
            #expect(answer.isComplete && answer.read(ByteBuffer()))
        }
    }

    @Test(arguments: ["3\r\nabc\r\n4;x=y\r\ndefg\r\n0\r\nT: 1\r\n\r\n", "0\r\n\r\n"])
    func chunks_are_read_however_they_come(text: String) throws {
        let bytes = Array(text.utf8)
        for step in 1...bytes.count {
            let answer = try #require(self.answer(.chunked))
            for start in stride(from: 0, to: bytes.count, by: step) {
                #expect(!answer.isComplete)
                #expect(answer.read(ByteBuffer(bytes: bytes[start..<min(start + step, bytes.count)])))
            }
            #expect(answer.isComplete, "steps of \(step)")
        }
    }

    @Test func what_follows_the_end_or_breaks_the_form_spoils_the_connection() throws {
        for (framing, text) in [(ResponseFraming.length(3), "abcd"), (.none, "H"), (.chunked, "x\r\n")] {
            let answer = try #require(self.answer(framing))
            #expect(!answer.read(ByteBuffer(string: text)))
        }
    }

    @Test func chunks_without_an_end_are_given_up() throws {
        let answer = try #require(self.answer(.chunked))
        let chunk = ByteBuffer(string: "1000\r\n" + String(repeating: "x", count: 4_096) + "\r\n")
        let read = (0..<100).prefix { _ in answer.read(chunk) }
        #expect(read.count == 16)
    }
}
