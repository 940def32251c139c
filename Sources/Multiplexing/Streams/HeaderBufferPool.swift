/// Header buffers reused by all sessions of one event loop.
package final class HeaderBufferPool {
    let headerList = OutboundHeaderList()
    private let randomWord: () -> UInt64
    // Each buffer is nil while a session has borrowed it. A session keeps one between calls only if a header section
    // spans several reads.
    private var request: RequestHeaderSection?
    private var response: ResponseHeaderSection?
    private var trailers: TrailerSection?

    /// Creates a pool.
    ///
    /// `randomWord` must return unpredictable bits.
    package init(randomWord: @escaping () -> UInt64) { self.randomWord = randomWord }

    func borrowRequestSection() -> RequestHeaderSection {
        self.request.take() ?? RequestHeaderSection(randomWord: self.randomWord)
    }

    func borrowResponseSection() -> ResponseHeaderSection { self.response.take() ?? ResponseHeaderSection() }

    func borrowTrailerSection() -> TrailerSection { self.trailers.take() ?? TrailerSection() }

    func release(_ section: HeaderSection) {
        switch section {
        case let section as RequestHeaderSection: self.request = section
        case let section as ResponseHeaderSection: self.response = section
        case let section as TrailerSection: self.trailers = section
        default: break
        }
    }
}
