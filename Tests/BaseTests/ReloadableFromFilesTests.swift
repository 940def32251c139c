import Base
import Glibc
import Synchronization
import Testing

@Suite struct ReloadableFromFilesTests {
    private enum LoadError: Error { case invalid }

    /// Files that cannot be read for a while.
    private final class FlakyFiles: ReloadableFromFiles {
        let changeTracker: FileChangeTracker
        let isBad = Mutex(false)

        init(_ path: String) {
            self.changeTracker = FileChangeTracker([path])
        }

        func load() throws { if self.isBad.withLock({ $0 }) { throw LoadError.invalid } }
    }

    @Test func a_failed_load_is_retried_without_a_file_change() {
        let path = "/tmp/apus-watched-\(getpid())"
        mkdir(path, 0o700)
        defer { rmdir(path) }
        let files = FlakyFiles(path)
        #expect(files.reloadIfChanged() == .none)
        chmod(path, 0o701)
        files.isBad.withLock { $0 = true }
        // The error is reported once, on the second check.
        #expect(
            [files.reloadIfChanged(), files.reloadIfChanged(), files.reloadIfChanged()] == [
                .none, .rejected("invalid"), .none,
            ]
        )
        files.isBad.withLock { $0 = false }
        #expect([files.reloadIfChanged(), files.reloadIfChanged()] == [.reloaded, .none])
    }
}
