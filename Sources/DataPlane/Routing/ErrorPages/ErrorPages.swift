package import ApusConfiguration
import HTTPWire

/// The custom error pages that replace the default ones.
package struct ErrorPages: Sendable {
    private let pages: [(statuses: ClosedRange<Int>, page: ErrorPage)]

    /// Loads the custom error pages; nil if none are configured.
    init?(_ pages: [ResponseSettings.ErrorPage], pageCache: ErrorPageCache) {
        guard !pages.isEmpty else { return nil }
        self.pages = pages.compactMap { entry in
            let page: ErrorPage? =
                entry.inline.map(pageCache.page) ?? entry.filePath.map { pageCache.page(at: $0, as: entry.format) }
            return page.map { (entry.statuses, $0) }
        }
    }

    /// The request variables used by any of the pages.
    package var variables: [Template.Variable] {
        var all: [Template.Variable] = []
        for (_, page) in self.pages {
            for variable in page.variables where !all.contains(variable) { all.append(variable) }
        }
        return all
    }

    /// Returns the custom error pages for a status, keeping only the first configured page of each format, such as HTML or JSON.
    package func templates(for status: Int) -> [ErrorPageTemplate] {
        var found: [ErrorPageTemplate] = []
        for (statuses, page) in self.pages where statuses.contains(status) {
            if let template = page.template, !found.contains(where: { $0.format == template.format }) {
                found.append(template)
            }
        }
        return found
    }
}
