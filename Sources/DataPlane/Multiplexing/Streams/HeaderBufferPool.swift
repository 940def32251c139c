/// Header buffers reused by all sessions of one event loop.
package final class HeaderBufferPool {
    let headerList = OutboundHeaderList()
    private let nextRandomUInt64: () -> UInt64
    // Each buffer is nil while a session has borrowed it. A session keeps one between calls only if a header section
    // spans several reads.
    private var idleRequestSection: RequestHeaderSection?
    private var idleResponseSection: ResponseHeaderSection?
    private var idleTrailerSection: TrailerSection?

    /// Creates a buffer pool.
    ///
    /// `nextRandomUInt64` generates WebSocket keys, so it must be unpredictable.
    package init(nextRandomUInt64: @escaping () -> UInt64) { self.nextRandomUInt64 = nextRandomUInt64 }

    func borrowRequestSection() -> RequestHeaderSection {
        self.idleRequestSection.take() ?? RequestHeaderSection(nextRandomUInt64: self.nextRandomUInt64)
    }

    func borrowResponseSection() -> ResponseHeaderSection { self.idleResponseSection.take() ?? ResponseHeaderSection() }

    func borrowTrailerSection() -> TrailerSection { self.idleTrailerSection.take() ?? TrailerSection() }

    func release(_ section: HeaderSection) {
        switch section {
        case let section as RequestHeaderSection: self.idleRequestSection = section
        case let section as ResponseHeaderSection: self.idleResponseSection = section
        case let section as TrailerSection: self.idleTrailerSection = section
        default: break
        }
    }
}
