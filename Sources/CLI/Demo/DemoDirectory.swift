import Glibc

struct DemoDirectory {
    let directory: String

    func path(ofFileNamed name: String) -> String { "\(directory)/\(name)" }

    /// The path of the file that captures a process's stderr.
    func logFile(of process: String) -> String { path(ofFileNamed: "\(process).log") }

    /// Returns the start of a process's stderr, where a crash message precedes the long backtrace.
    func readLog(of process: String) -> String {
        let descriptor = open(logFile(of: process), O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return "" }
        defer { close(descriptor) }
        var bytes = [UInt8](repeating: 0, count: 4_096)
        let count = read(descriptor, &bytes, bytes.count)
        return String(decoding: bytes[..<max(0, count)], as: UTF8.self)
    }

    /// Creates or overwrites a file, and returns its path.
    func write(_ text: String, toFileNamed name: String) throws(DemoError) -> String {
        let path = path(ofFileNamed: name)
        let descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw .cannotWrite(path, errno) }
        defer { close(descriptor) }
        let bytes = Array(text.utf8)
        guard Glibc.write(descriptor, bytes, bytes.count) == bytes.count else { throw .cannotWrite(path, errno) }
        return path
    }
}
