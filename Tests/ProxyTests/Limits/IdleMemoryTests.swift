import FoundationEssentials
import Glibc
import Testing

@testable import Proxy

@Suite struct HeapTrimmerTests {
    private static let much = HeapTrimPolicy.least

    @Test func memory_is_given_back_when_it_stays_unused() {
        var review = HeapTrimPolicy()
        #expect(
            [Self.much, 0, Self.much, Self.much - 1, Self.much].map { review.isDue(idle: $0) }
                == [Bool](repeating: false, count: 5)
        )
        let isDue = review.isDue(idle: Self.much)
        #expect(isDue)
    }

    @Test func what_cannot_be_given_back_is_not_tried_again() {
        var review = HeapTrimPolicy()
        review.gaveBack(leaving: 2 * Self.much)
        #expect((0..<9).map { _ in review.isDue(idle: 2 * Self.much) }.allSatisfy { !$0 })
        // Some of it was used in between, and is free again.
        let looks = [Self.much, 2 * Self.much, 2 * Self.much].map { review.isDue(idle: $0) }
        #expect(looks == [false, false, true])
    }

    /// Fragments the heap as closed connections do: free blocks between live objects.
    @Test func pages_between_objects_in_use_are_given_back() {
        let size = 65_536
        var blocks: [UnsafeMutableRawPointer] = []
        var objects: [UnsafeMutableRawPointer] = []
        for _ in 0..<500 {
            let block = UnsafeMutableRawPointer.allocate(byteCount: size, alignment: 16)
            memset(block, 1, size)
            blocks.append(block)
            objects.append(.allocate(byteCount: size, alignment: 16))
        }
        let places = blocks.map { UInt(bitPattern: $0) }
        for block in blocks { block.deallocate() }
        let before = self.pagesInMemory(at: places, size: size)
        HeapTrimmer.giveBack()
        let after = self.pagesInMemory(at: places, size: size)
        #expect(before > 6_000 && after < before / 10, "\(before) pages before, \(after) after")
        for object in objects { object.deallocate() }
    }

    @Test func the_kernel_is_told_not_to_fill_the_gaps_with_huge_pages() throws {
        _ = HeapTrimmer()
        let status = try String(contentsOfFile: "/proc/self/status", encoding: .utf8)
        #expect(status.contains("THP_enabled:\t0\n"))
    }

    /// Counts the resident pages that lie entirely within the blocks.
    private func pagesInMemory(at places: [UInt], size: Int) -> Int {
        let page = sysconf(CInt(_SC_PAGESIZE))
        var states = [UInt8](repeating: 0, count: size / page + 1)
        return places.reduce(0) { count, place in
            let first = (Int(bitPattern: place) + page - 1) / page * page
            let length = (Int(bitPattern: place) + size) / page * page - first
            guard mincore(UnsafeMutableRawPointer(bitPattern: first), length, &states) == 0 else { return count }
            return count + states[..<(length / page)].count { $0 & 1 == 1 }
        }
    }
}
