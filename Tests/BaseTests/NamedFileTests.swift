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
            _ = try FileContents(path: path, sizeMax: 100, isRegular: isRegular, writerPatience: 1)
            return nil
        } catch {
            return error
        }
    }

    @Test("unreadable files fail without blocking")
    func endless() throws {
        let folder = try TestDirectory()
        #expect(self.failure(folder.path) == .directory)
        #expect(self.failure("\(folder.path)/file") == .system(ENOENT))
        #expect(self.failure("\(folder.path)/file")?.isMissing == true)
        let pipe = try folder.pipe()
        #expect(self.failure(pipe) == .silentPipe)
        #expect(self.failure(pipe, isRegular: true) == .noOrdinaryFile)
        #expect(self.failure("/dev/zero", isRegular: true) == .noOrdinaryFile)
    }

    @Test("an oversized file is read only slightly past the limit")
    func long() throws {
        let zeros = try FileContents(path: "/dev/zero", sizeMax: 100)
        #expect((101...65_636).contains(zeros.bytes.count))
    }

    @Test("a pipe is read to its end, however late its writer writes")
    func pipe() throws {
        let folder = try TestDirectory()
        let path = try folder.pipe()
        // A descriptor for both ends opens without waiting.
        let writer = open(path, O_RDWR)
        try #require(writer >= 0)
        let text = Array("late".utf8)
        DispatchQueue.global().asyncAfter(deadline: .now() + .milliseconds(20)) {
            _ = write(writer, text, text.count)
            close(writer)
        }
        let file = try FileContents(path: path, sizeMax: 100, writerPatience: 1)
        #expect(file.bytes == text)
        #expect(file.status.st_mode & S_IFMT == S_IFIFO)
    }
}
