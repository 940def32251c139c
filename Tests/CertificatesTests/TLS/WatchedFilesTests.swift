import Glibc
import NIOConcurrencyHelpers
import Testing

@testable import Certificates

@Suite struct WatchedFilesTests {
    /// Files that cannot be read for a while.
    private final class FlakyFiles: WatchedFiles {
        let watch: NIOLockedValueBox<FileWatch>
        let isBad = NIOLockedValueBox(false)

        init(_ path: String) {
            self.watch = NIOLockedValueBox(FileWatch([path]))
        }

        func load() throws { if self.isBad.withLockedValue({ $0 }) { throw TLSFileError("a", "bad") } }
    }

    @Test func a_failed_load_is_retried_without_a_file_change() {
        let path = "/tmp/apus-watched-\(getpid())"
        mkdir(path, 0o700)
        defer { rmdir(path) }
        let files = FlakyFiles(path)
        #expect(files.reloadIfChanged() == .none)
        chmod(path, 0o701)
        files.isBad.withLockedValue { $0 = true }
        // The error is reported once, on the second check.
        #expect(
            [files.reloadIfChanged(), files.reloadIfChanged(), files.reloadIfChanged()] == [
                .none, .rejected("a: bad"), .none,
            ]
        )
        files.isBad.withLockedValue { $0 = false }
        #expect([files.reloadIfChanged(), files.reloadIfChanged()] == [.reloaded, .none])
    }

    @Test func descriptor_exhaustion_has_a_specific_remedy() {
        #expect(TLSFileError.unreadable("a", EMFILE).message.hasSuffix("more open files (LimitNOFILE= of its unit)"))
        #expect(TLSFileError.unreadable("a", ENOENT).message.hasSuffix("check the path"))
    }
}
