import FoundationEssentials
import Glibc
import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct HeapTrimmerTests {
    private static let much = HeapTrimPolicy.minBytesToTrim

    @Test func heap_is_trimmed_when_memory_stays_unused() {
        var policy = HeapTrimPolicy()
        #expect(
            [Self.much, 0, Self.much, Self.much - 1, Self.much].map { policy.shouldTrim(freeBytes: $0) }
                == [Bool](repeating: false, count: 5)
        )
        let isDue = policy.shouldTrim(freeBytes: Self.much)
        #expect(isDue)
    }

    @Test func untrimmable_memory_is_not_retried() {
        var policy = HeapTrimPolicy()
        policy.didTrim(leaving: 2 * Self.much)
        #expect((0..<9).map { _ in policy.shouldTrim(freeBytes: 2 * Self.much) }.allSatisfy { !$0 })
        // Some of it was used in between, and is free again.
        let checks = [Self.much, 2 * Self.much, 2 * Self.much].map { policy.shouldTrim(freeBytes: $0) }
        #expect(checks == [false, false, true])
    }

    /// Fragments the heap as closed connections do: free blocks between live objects.
    @Test func pages_between_live_objects_are_released() {
        let size = 65_536
        var blocks: [UnsafeMutableRawPointer] = []
        var objects: [UnsafeMutableRawPointer] = []
        for _ in 0..<500 {
            let block = UnsafeMutableRawPointer.allocate(byteCount: size, alignment: 16)
            memset(block, 1, size)
            blocks.append(block)
            objects.append(.allocate(byteCount: size, alignment: 16))
        }
        let addresses = blocks.map { UInt(bitPattern: $0) }
        for block in blocks { block.deallocate() }
        let before = self.pagesInMemory(at: addresses, size: size)
        HeapTrimmer.trim()
        let after = self.pagesInMemory(at: addresses, size: size)
        #expect(before > 6_000 && after < before / 10, "\(before) pages before, \(after) after")
        for object in objects { object.deallocate() }
    }

    @Test func transparent_huge_pages_are_disabled() throws {
        _ = HeapTrimmer()
        let status = try String(contentsOfFile: "/proc/self/status", encoding: .utf8)
        #expect(status.contains("THP_enabled:\t0\n"))
    }

    /// Counts the resident pages that lie entirely within the blocks.
    private func pagesInMemory(at addresses: [UInt], size: Int) -> Int {
        let page = sysconf(CInt(_SC_PAGESIZE))
        var states = [UInt8](repeating: 0, count: size / page + 1)
        return addresses.reduce(0) { count, address in
            let first = (Int(bitPattern: address) + page - 1) / page * page
            let length = (Int(bitPattern: address) + size) / page * page - first
            guard mincore(UnsafeMutableRawPointer(bitPattern: first), length, &states) == 0 else { return count }
            return count + states[..<(length / page)].count { $0 & 1 == 1 }
        }
    }
}
