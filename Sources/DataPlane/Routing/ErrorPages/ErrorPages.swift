package import ApusConfiguration
import HTTPWire

/// The custom error pages that replace the default ones.
package struct ErrorPages: Sendable {
    private let pages: [(statuses: ClosedRange<Int>, text: ErrorPageTemplate)]
    /// The request variables used by any of the pages.
    package let variables: [Template.Variable]

    /// Loads the custom error pages; nil if none are configured.
    init?(_ pages: [ResponseSettings.ErrorPage], pageCache: ErrorPageCache) throws(ErrorPageLoadError) {
        guard !pages.isEmpty else { return nil }
        var templates: [(statuses: ClosedRange<Int>, text: ErrorPageTemplate)] = []
        for page in pages {
            if let inline = page.inline { templates.append((page.statuses, pageCache.page(inline))) }
            if let path = page.filePath {
                templates.append((page.statuses, try pageCache.page(at: path, as: page.format)))
            }
        }
        self.pages = templates
        self.variables = templates.flatMap(\.text.variables).reduce(into: []) { all, value in
            if !all.contains(value) { all.append(value) }
        }
    }

    /// Returns the custom error pages for a status, keeping only the first configured page of each format, such as HTML or JSON.
    package func templates(for status: Int) -> [ErrorPageTemplate] {
        var found: [ErrorPageTemplate] = []
        for page in self.pages where page.statuses.contains(status) {
            if !found.contains(where: { $0.format == page.text.format }) { found.append(page.text) }
        }
        return found
    }
}
