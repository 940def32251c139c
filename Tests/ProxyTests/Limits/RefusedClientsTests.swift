import Base
import HTTPWire
import Routing
import Testing

@testable import Proxy

@Suite("Logging of clients rejected by limits") struct RejectedClientLogTests {
    private func refused(_ count: Int, from client: String = "192.0.2.1") -> RejectedClientLog {
        var refused = RejectedClientLog()
        for _ in 0..<count { refused.add(.clientLimit, by: IPAddress(client), at: "db") }
        return refused
    }

    @Test("the first rejection is logged immediately, then a total per minute")
    func sums() {
        var all = RejectedClientLog()
        func told(at seconds: Int) -> [String] {
            all.takeDue(now: .seconds(seconds)).map { "\($0.refusals.client) \($0.refusals.count)" }
        }
        var worker = self.refused(2)
        all.merge(worker.take())
        all.merge(worker.take())
        #expect(told(at: 5) == ["192.0.2.1 2"])
        for second in 6...64 {
            all.merge(self.refused(3, from: "192.0.2.9"))
            #expect(told(at: second).isEmpty)
        }
        #expect(told(at: 65) == ["192.0.2.9 177"])
        #expect(told(at: 200).isEmpty)
        all.merge(self.refused(1))
        #expect(told(at: 201) == ["192.0.2.1 1"])
    }

    @Test("each limit is logged separately")
    func limits() {
        var all = self.refused(1)
        all.add(.rateLimited, by: nil, at: "db")
        all.add(.clientLimit, by: nil, at: "dns")
        #expect(all.takeDue(now: .zero).count == 3)
    }
}
