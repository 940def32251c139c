import Base
import Testing

@testable import Proxy

@Suite struct UploadSpoolTests {
    private let spool = UploadSpool(directory: "", maxBytesInMemory: 100)

    /// Writes single bytes to a disk of 1,000 until that fails, and returns their number and the error.
    private func fill(client: UInt64, pool: String, isMemory: Bool = false) -> (count: Int, error: SpoolError) {
        let owner = UploadSpool.Owner(client: IPAddress(high: client, low: 0), pool: pool)
        var count = 0
        while true {
            let space = UploadSpool.Space(size: 1_000, free: 900 - self.spool.usedBytes, isMemory: isMemory)
            if let error = self.spool.reserve(1, expecting: 1, for: owner, in: space) { return (count, error) }
            count += 1
        }
    }

    @Test func a_client_leaves_room_in_its_pool_and_a_pool_for_others() {
        #expect(self.fill(client: 1, pool: "a") == (399, .clientShare))
        #expect(self.fill(client: 2, pool: "a").count == 200)
        #expect(self.fill(client: 3, pool: "a") == (0, .poolShare))
        #expect(self.fill(client: 3, pool: "b").count == 100)
    }

    @Test func the_reserve_remains() {
        for index in 1...20 { _ = self.fill(client: UInt64(index), pool: "\(index)") }
        #expect((790..<800).contains(self.spool.usedBytes))
    }

    @Test func a_tmpfs_counts_as_memory() {
        #expect(self.fill(client: 1, pool: "a", isMemory: true).count == 49)
    }

    @Test func a_declared_length_is_checked_but_not_reserved() {
        let (owner, space) = (UploadSpool.Owner(client: nil, pool: nil), UploadSpool.Space(size: 1_000, free: 900))
        #expect(self.spool.reserve(1, expecting: .max, for: owner, in: space) == .full)
        #expect(self.spool.reserve(1, expecting: 300, for: owner, in: space) == nil && self.spool.usedBytes == 1)
    }
}
