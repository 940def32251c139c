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

    @Test func what_kept_files_from_being_read_may_be_over_without_a_change_of_theirs() {
        let path = "/tmp/apus-watched-\(getpid())"
        mkdir(path, 0o700)
        defer { rmdir(path) }
        let files = FlakyFiles(path)
        #expect(files.refresh() == .none)
        chmod(path, 0o701)
        files.isBad.withLockedValue { $0 = true }
        // The error is reported once, on the second check.
        #expect([files.refresh(), files.refresh(), files.refresh()] == [.none, .refused("a: bad"), .none])
        files.isBad.withLockedValue { $0 = false }
        #expect([files.refresh(), files.refresh()] == [.taken, .none])
    }

    @Test func too_many_open_files_have_a_remedy_of_their_own() {
        #expect(TLSFileError.unreadable("a", EMFILE).text.hasSuffix("more open files (LimitNOFILE= of its unit)"))
        #expect(TLSFileError.unreadable("a", ENOENT).text.hasSuffix("check the path"))
    }
}
