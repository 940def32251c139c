import Base
import Dispatch
import Glibc
import Testing

@Suite("Reading file contents")
struct FileContentsTests {
    /// A temporary directory, removed after the test.
    private final class TestDirectory {
        let path: String

        init() throws {
            var template = Array("/tmp/apus-files-XXXXXX".utf8CString)
            self.path = String(cString: try #require(mkdtemp(&template)))
        }

        deinit {
            unlink("\(self.path)/file")
            rmdir(self.path)
        }

        /// Creates a FIFO and returns its path.
        func pipe() throws -> String {
            try #require(mkfifo("\(self.path)/file", 0o600) == 0)
            return "\(self.path)/file"
        }
    }

    private func failure(_ path: String, isRegular: Bool = false) -> FileReadError? {
        do throws(FileReadError) {
            _ = try FileContents(path: path, maxSize: 100, requiresRegularFile: isRegular, writerTimeout: 1)
            return nil
        } catch {
            return error
        }
    }

    @Test("unreadable files fail without blocking")
    func endless() throws {
        let directory = try TestDirectory()
        #expect(self.failure(directory.path) == .directory)
        #expect(self.failure("\(directory.path)/file") == .system(ENOENT))
        #expect(self.failure("\(directory.path)/file")?.isMissing == true)
        let pipe = try directory.pipe()
        #expect(self.failure(pipe) == .pipeWithoutWriter)
        #expect(self.failure(pipe, isRegular: true) == .notRegularFile)
        #expect(self.failure("/dev/zero", isRegular: true) == .notRegularFile)
    }

    @Test("an oversized file is read only slightly past the limit")
    func long() throws {
        let zeros = try FileContents(path: "/dev/zero", maxSize: 100)
        #expect((101...65_636).contains(zeros.bytes.count))
    }

    @Test("a pipe is read to its end, however late its writer writes")
    func pipe() throws {
        let directory = try TestDirectory()
        let path = try directory.pipe()
        // A descriptor for both ends opens without waiting.
        let writer = open(path, O_RDWR | O_CLOEXEC)
        try #require(writer >= 0)
        let text = Array("late".utf8)
        DispatchQueue.global().asyncAfter(deadline: .now() + .milliseconds(20)) {
            _ = write(writer, text, text.count)
            close(writer)
        }
        let file = try FileContents(path: path, maxSize: 100, writerTimeout: 1)
        #expect(file.bytes == text)
        #expect(file.fileStatus.st_mode & S_IFMT == S_IFIFO)
    }
}
