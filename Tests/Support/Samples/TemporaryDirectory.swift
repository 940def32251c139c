import Glibc

/// A temporary directory that is removed with its files on deinit.
package final class TemporaryDirectory {
    package let path: String

    private struct Failure: Error { let errno: CInt }

    /// Creates an empty directory.
    package init() throws {
        var template = Array("/tmp/apus-test-XXXXXX".utf8CString)
        guard let path = mkdtemp(&template) else { throw Failure(errno: errno) }
        self.path = String(cString: path)
    }

    deinit {
        if let directory = opendir(self.path) {
            while let entry = readdir(directory) {
                let name = withUnsafeBytes(of: entry.pointee.d_name) {
                    String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
                }
                if name != ".", name != ".." { unlink(self.file(name)) }
            }
            closedir(directory)
        }
        rmdir(self.path)
    }

    /// The path of a file in the directory.
    package func file(_ name: String) -> String { "\(self.path)/\(name)" }

    /// A file's contents; nil if it does not exist.
    package static func content(of path: String) -> [UInt8]? {
        guard let file = fopen(path, "r") else { return nil }
        defer { fclose(file) }
        var content: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 65_536)
        while true {
            let count = fread(&buffer, 1, buffer.count, file)
            if count == 0 { return content }
            content += buffer[..<count]
        }
    }
}
