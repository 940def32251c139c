import ApusConfiguration
import Base
import Synchronization

/// A custom error page, which is reloaded when its file changes.
final class ErrorPage: ReloadableFromFiles {
    let changeTracker: FileChangeTracker
    private let read: @Sendable () throws -> ErrorPageTemplate
    private let current: Mutex<ErrorPageTemplate?> = Mutex(nil)
    private let hasVariables: Atomic<Bool> = Atomic(false)

    /// Reads the page, blocking the thread; `path` is nil for an inline page.
    init(path: String?, read: @escaping @Sendable () throws -> ErrorPageTemplate) {
        (self.changeTracker, self.read) = (FileChangeTracker([path].compactMap(\.self)), read)
        self.loadIfPossible()
    }

    /// Nil if the file has never been usable, in which case the next page for the status applies.
    var template: ErrorPageTemplate? { self.current.withLock { $0 } }

    /// The request variables that the page uses; every request asks, so a page without any takes no lock.
    var variables: [Template.Variable] {
        self.hasVariables.load(ordering: .relaxed) ? self.template?.variables ?? [] : []
    }

    func load() throws {
        let template: ErrorPageTemplate = try self.read()
        self.current.withLock { $0 = template }
        self.hasVariables.store(!template.variables.isEmpty, ordering: .relaxed)
    }
}
