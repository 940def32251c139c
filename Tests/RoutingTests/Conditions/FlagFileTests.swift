import ApusConfiguration
import Glibc
import TestSupport
import Testing

@testable import Routing

@Suite struct FlagFileTests {
    @Test func a_failed_poll_keeps_the_last_state() throws {
        let directory = try TemporaryDirectory()
        let (path, registry) = (directory.file("flag"), FlagFile.Registry())
        let file = registry.file(at: path)
        #expect(!file.exists && file.poll() == nil)
        try #require(symlink("/", path) == 0)
        #expect(!file.exists && file.poll() == .created && file.exists)
        try #require(unlink(path) == 0 && symlink(path, path) == 0)
        #expect(file.poll() == .failed(reason: String(cString: strerror(ELOOP))) && file.poll() == nil)
        // A reload compiles the route again.
        #expect(registry.file(at: path).exists)
        try #require(unlink(directory.file("flag")) == 0)
        #expect(file.poll() == .removed && !file.exists)
    }

    @Test func only_the_directory_must_exist() throws {
        let directory = try TemporaryDirectory()
        #expect(FlagFile.problems(of: directory.file("flag")) == [])
        #expect(FlagFile.problems(of: directory.file("missing/flag")).map(\.isWarning) == [true])
    }
}
