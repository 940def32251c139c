/// Header buffers reused by all sessions of one event loop.
package final class SectionWorkspace {
    let table = FieldTable()
    private let randomWord: () -> UInt64
    // Each is nil while borrowed, which outlasts a call only if a section spans several reads.
    private var request: RequestSection?
    private var response: ResponseSection?
    private var trailers: TrailerSection?

    /// Creates a pool.
    ///
    /// `randomWord` must return unpredictable bits.
    package init(randomWord: @escaping () -> UInt64) { self.randomWord = randomWord }

    func takeRequest() -> RequestSection {
        self.request.take() ?? RequestSection(randomWord: self.randomWord)
    }

    func takeResponse() -> ResponseSection { self.response.take() ?? ResponseSection() }

    func takeTrailers() -> TrailerSection { self.trailers.take() ?? TrailerSection() }

    func giveBack(_ section: FieldSection) {
        switch section {
        case let section as RequestSection: self.request = section
        case let section as ResponseSection: self.response = section
        case let section as TrailerSection: self.trailers = section
        default: break
        }
    }
}
