import Glibc

/// Releases the physical memory behind heap blocks that stay allocated.
package enum MemoryPageReleaser {
    private static let pageSize = Int(getpagesize())

    /// Returns the pages that lie entirely within a block to the kernel; they read as zeros afterwards.
    package static func releasePages(within block: UnsafeMutableRawBufferPointer) {
        let address = Int(bitPattern: block.baseAddress)
        let start = (address + self.pageSize - 1) / self.pageSize * self.pageSize
        let end = (address + block.count) / self.pageSize * self.pageSize
        if start < end { madvise(UnsafeMutableRawPointer(bitPattern: start), end - start, MADV_DONTNEED) }
    }
}
