import EventLoops
import Glibc
import TestTraits
import Testing

@Suite(.sockets) struct MemoryPageReleaserTests {
    @Test func discardsOnlyThePagesEntirelyWithinTheBlock() {
        let page = Int(getpagesize())
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: 3 * page, alignment: page)
        defer { memory.deallocate() }
        memory.initializeMemory(as: UInt8.self, repeating: 1)
        MemoryPageReleaser.releasePages(within: UnsafeMutableRawBufferPointer(rebasing: memory.dropFirst().dropLast()))
        #expect(memory.indices.filter { memory[$0] == 0 } == Array(page..<2 * page))
    }
}
