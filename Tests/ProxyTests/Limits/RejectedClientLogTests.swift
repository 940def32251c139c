import Base
import HTTPWire
import Routing
import TestTraits
import Testing

@testable import Proxy

@Suite("Logging of clients rejected by limits", .sockets) struct RejectedClientLogTests {
    private func rejected(_ count: Int, from client: String = "192.0.2.1") -> RejectedClientLog {
        var rejected = RejectedClientLog()
        for _ in 0..<count { rejected.addRejection(.clientLimit, from: IPAddress(client), onListener: "db") }
        return rejected
    }

    @Test("the first rejection is logged immediately, then a total per minute")
    func sums() {
        var all = RejectedClientLog()
        func logged(at seconds: Int) -> [String] {
            all.takeEntriesDueForLogging(now: .seconds(seconds)).map {
                "\($0.rejections.firstClientAddress) \($0.rejections.count)"
            }
        }
        var worker = self.rejected(2)
        all.merge(worker.takeAllEntries())
        all.merge(worker.takeAllEntries())
        #expect(logged(at: 5) == ["192.0.2.1 2"])
        for second in 6...64 {
            all.merge(self.rejected(3, from: "192.0.2.9"))
            #expect(logged(at: second).isEmpty)
        }
        #expect(logged(at: 65) == ["192.0.2.9 177"])
        #expect(logged(at: 200).isEmpty)
        all.merge(self.rejected(1))
        #expect(logged(at: 201) == ["192.0.2.1 1"])
    }

    @Test("each limit is logged separately")
    func limits() {
        var all = self.rejected(1)
        all.addRejection(.rateLimited, from: nil, onListener: "db")
        all.addRejection(.clientLimit, from: nil, onListener: "dns")
        #expect(all.takeEntriesDueForLogging(now: .zero).count == 3)
    }
}
