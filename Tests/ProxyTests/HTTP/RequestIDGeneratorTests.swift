import Testing

@testable import Proxy

@Suite(.sockets) struct RequestIDGeneratorTests {
    @Test func ids_do_not_repeat_across_batches() {
        var generator = RequestIDGenerator()
        let ids = Set((0..<100).map { _ in generator.nextID() })
        #expect(ids.count == 100 && ids.allSatisfy { $0.count == 32 })
        #expect(Set(ids.joined()) == Set("0123456789abcdef"))
    }
}
