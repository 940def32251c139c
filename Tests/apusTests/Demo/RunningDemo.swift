import Base
import Glibc
import Testing

@testable import Demo
@testable import apus

/// A running `apus demo`, whose processes are identified by their unique temporary directory.
final class RunningDemo {
    let directory: String
    private let pid: pid_t
    private var reader: LineReader
    private let output: Int32
    private var status: Int32?
    /// The output so far.
    private(set) var lines: [String] = []

    var transcript: String { lines.joined(separator: "\n") }

    /// The value in the summary's row of failures.
    var clientFailures: String? {
        lines.compactMap { $0.wholeMatch(of: /failures seen by clients +(.*)/) }.first.map { String($0.1) }
    }

    init(_ options: [String]) throws {
        var template = Array("/tmp/apus-test-XXXXXX".utf8CString)
        try #require(mkdtemp(&template) != nil)
        directory = String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
        (pid, output) = try RunningProgram.start(["demo"] + options, environment: ["TMPDIR=\(directory)"])
        reader = LineReader(output)
    }

    deinit {
        if status == nil {
            kill(pid, SIGKILL)
            waitpid(pid, nil, 0)
        }
        for process in processes { kill(process, SIGKILL) }
        close(output)
        if let entries = try? Self.entries(of: directory) {
            for entry in entries { _ = PrivateTemporaryDirectory.remove("\(directory)/\(entry)") }
        }
        rmdir(directory)
    }

    /// The path of the `apus` executable, which is built next to the tests.
    static func program() throws -> String {
        var path = [UInt8](repeating: 0, count: 4_096)
        let count = readlink("/proc/self/exe", &path, path.count)
        try #require(count > 0)
        let own = String(decoding: path[..<count], as: UTF8.self)
        let directories = own.split(separator: "/", omittingEmptySubsequences: false).dropLast()
        let program = directories.joined(separator: "/") + "/apus"
        try #require(access(program, X_OK) == 0, "\(program) is not there: build it first")
        return program
    }

    func send(_ signal: Int32) {
        kill(pid, signal)
    }

    /// Reads until a line contains `text`.
    ///
    /// Fails on exit or timeout.
    func awaitLine(with text: String, within limit: Duration) throws {
        let deadline = ContinuousClock.now + limit
        while !lines.contains(where: { $0.contains(text) }) {
            let isInTime = !reader.isAtEnd && ContinuousClock.now < deadline
            try #require(isInTime, "no '\(text)' in:\n\(transcript)")
            lines += reader.readLines(timeoutMilliseconds: 50)
        }
    }

    /// Reads until EOF, and returns how the demo exited, or nil on timeout.
    func awaitEnd(within limit: Duration) -> ChildProcess.Termination? {
        let deadline = ContinuousClock.now + limit
        while ContinuousClock.now < deadline {
            lines += reader.readLines(timeoutMilliseconds: 50)
            var status: Int32 = 0
            guard reader.isAtEnd, waitpid(pid, &status, WNOHANG) == pid else { continue }
            self.status = status
            return status & 0x7F == 0 ? .exited((status >> 8) & 0xFF) : .killed(signal: status & 0x7F)
        }
        return nil
    }

    /// The demo's running processes, including the parent.
    var processes: [pid_t] {
        ((try? Self.entries(of: "/proc")) ?? []).compactMap { pid_t($0) }
            .filter { Self.nulSeparatedStrings(in: "/proc/\($0)/environ").contains("TMPDIR=\(directory)") }
    }

    func processes(running subcommand: String) -> [pid_t] {
        processes.filter { Self.nulSeparatedStrings(in: "/proc/\($0)/cmdline").contains(subcommand) }
    }

    private static func nulSeparatedStrings(in path: String) -> [String] {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return [] }
        defer { close(descriptor) }
        var bytes = [UInt8](repeating: 0, count: 65_536)
        let count = read(descriptor, &bytes, bytes.count)
        return bytes[..<max(0, count)].split(separator: 0).map { String(decoding: $0, as: UTF8.self) }
    }

    /// The files left in the temporary directory.
    var leftFiles: [String] {
        get throws { try Self.entries(of: directory) }
    }

    private static func entries(of path: String) throws -> [String] {
        let directory = try #require(opendir(path))
        defer { closedir(directory) }
        var names: [String] = []
        while let entry = readdir(directory) {
            names.append(
                withUnsafePointer(to: &entry.pointee.d_name) { pointer in
                    pointer.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
                }
            )
        }
        return names.filter { $0 != "." && $0 != ".." }
    }
}
