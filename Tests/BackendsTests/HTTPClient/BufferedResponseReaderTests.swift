import NIOCore
import Testing

@testable import HTTPClient

@Suite struct BufferedResponseReaderTests {
    @Test(
        "an endless response does not accumulate",
        arguments: [
            ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", "5\r\nevent\r\n"),
            ("", "HTTP/1.1 102 Processing\r\n\r\n"),
        ]
    )
    func endlessResponse(head: String, piece: String) {
        var reader = BufferedResponseReader(isHeadRequest: false, maxBodySize: 100)
        for text in [head] + Array(repeating: piece, count: 2_000) {
            #expect(reader.read(ByteBuffer(string: text)) == .incomplete)
            _ = reader.takeBody()
        }
        #expect(reader.unparsedBytes.capacity <= 1_024)
    }
}
