package import ApusConfiguration
import HTTPWire

/// The custom error pages that replace the default ones.
package struct ErrorPages: Sendable {
    private let pages: [(statuses: ClosedRange<Int>, text: ErrorPageTemplate)]
    /// The request variables used by any of the pages.
    package let values: [Template.Variable]

    /// Loads the pages; nil if there are none.
    init?(_ pages: [ResponseSettings.ErrorPage], shelf: ErrorPageCache) throws(ErrorPageLoadError) {
        guard !pages.isEmpty else { return nil }
        var texts: [(statuses: ClosedRange<Int>, text: ErrorPageTemplate)] = []
        for page in pages { texts.append((page.statuses, try shelf.page(at: page.path, as: page.format))) }
        self.pages = texts
        self.values = texts.flatMap(\.text.values).reduce(into: []) { all, value in
            if !all.contains(value) { all.append(value) }
        }
    }

    /// The first page of each format for a status, in configuration order.
    package func texts(for status: Int) -> [ErrorPageTemplate] {
        var found: [ErrorPageTemplate] = []
        for page in self.pages where page.statuses.contains(status) {
            if !found.contains(where: { $0.format == page.text.format }) { found.append(page.text) }
        }
        return found
    }
}
