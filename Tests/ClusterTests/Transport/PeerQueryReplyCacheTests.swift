import Gossip
import Testing

@testable import Cluster

@Suite("The reply cache")
struct PeerQueryReplyCacheTests {
    private struct Member {
        var cache = PeerQueryReplyCache()
        var applied = 0

        /// Returns the size of the response.
        mutating func receive(_ number: UInt64, slot: UInt8 = 0, epoch: UInt64 = 1, size: Int = 1) -> Int? {
            var isApplied = false
            defer { if isApplied { self.applied += 1 } }
            let sender = MemberIdentity(name: "one", epoch: epoch)
            return self.cache.respond(to: PeerQuery.ID(slot: slot, number: number), from: sender) {
                isApplied = true
                return [UInt8](repeating: 0, count: size)
            }?.count
        }
    }

    @Test("a copy gets the first response, and an outdated query gets none")
    func copies() {
        var member = Member()
        let sizes = [member.receive(5, size: 3), member.receive(5), member.receive(6), member.receive(5)]
        #expect(sizes == [3, 3, 1, nil] && member.applied == 2 && member.cache.byteCount == 1)
    }

    @Test("slots and processes are independent")
    func independence() {
        var member = Member()
        let sizes = [member.receive(5), member.receive(4, slot: 1, size: 2), member.receive(1, epoch: 2, size: 3)]
        #expect(sizes == [1, 2, 3])
    }

    @Test("a number outlasts its response and any idle connection")
    func expiry() {
        var member = Member()
        _ = member.receive(1)
        for _ in 1..<PeerQueryReplyCache.responseSeconds { member.cache.tick() }
        #expect(member.receive(1) == 1)
        for _ in 0..<IdleConnectionSet.inboundSeconds { member.cache.tick() }
        #expect(member.receive(1) == nil)
        #expect(member.applied == 1 && member.cache.byteCount == 0)
        for _ in 0..<PeerQueryReplyCache.numberSeconds { member.cache.tick() }
        #expect(member.cache.count == 0)
    }

    @Test("large responses leave room for small ones, and are applied once even if they are not kept")
    func byteLimit() {
        var member = Member()
        for slot in UInt8(0)..<8 { #expect(member.receive(1, slot: slot, size: 4 << 20) == 4 << 20) }
        #expect(member.cache.byteCount == PeerQueryReplyCache.maxBytes / 2)
        let sizes = [member.receive(1, slot: 7), member.receive(1, slot: 8, size: 9), member.receive(1, slot: 8)]
        #expect(sizes == [nil, 9, 9] && member.applied == 9)
    }

    @Test("a full cache rejects a query that it cannot remember")
    func entryLimit() {
        var member = Member()
        for epoch in 0...UInt64(PeerQueryReplyCache.maxEntries) { _ = member.receive(1, epoch: epoch) }
        #expect(member.applied == PeerQueryReplyCache.maxEntries)
        #expect(member.receive(2, epoch: 0) == 1)
    }
}
