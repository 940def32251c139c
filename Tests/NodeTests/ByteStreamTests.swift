import ApusConfiguration
import TestTraits
import Testing

@testable import Harness

@Suite(.sockets) struct ByteStreamTests {
    @Test("a closed stream does not use its descriptor, which another test may have by then")
    func closed() throws {
        let backend = try Backend.responding()
        defer { backend.stop() }
        let stream = ByteStream(try TestSocket.connect(backend.endpoint))
        stream.reset()
        #expect(throws: WireError.closed) { try stream.readLine() }
        #expect(throws: WireError.closed) { try stream.send("a") }
    }
}
