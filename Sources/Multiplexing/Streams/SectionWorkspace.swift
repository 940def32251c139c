/// Memory that the sessions of one event loop use one after the other.
package final class SectionWorkspace {
    let table = FieldTable()
    private let randomWord: () -> UInt64
    // Each is nil while a session uses it, which is longer than a call only where a section comes in several reads.
    private var request: RequestSection?
    private var response: ResponseSection?
    private var trailers: TrailerSection?

    /// `randomWord`: Returns random bits that nobody can predict.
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
