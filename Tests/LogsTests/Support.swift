import Glibc
import TestSupport
import Testing

@testable import Logs

/// A temporary directory, which is removed with this object.
final class PrivateDirectory {
    let path: String

    init() throws {
        var template = Array("/tmp/apus-logs-XXXXXX".utf8CString)
        guard let path = mkdtemp(&template) else { throw LogDestinationError(failedOperation: "mkdtemp", errno: errno) }
        self.path = String(cString: path)
    }

    deinit {
        for name in ["file", "file.1", "other"] { unlink(self.file(name)) }
        rmdir(self.path)
    }

    func file(_ name: String) -> String { "\(self.path)/\(name)" }

    /// The whole text of a file; nil when there is none.
    func text(of name: String) -> String? {
        let descriptor = open(self.file(name), O_RDONLY)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        return Reader.text(of: descriptor)
    }
}

/// The reading end of a pipe.
final class Reader: Sendable {
    let descriptor: CInt

    /// Opens an existing named pipe for reading, so that others can write to it.
    init(path: String) {
        self.descriptor = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC)
    }

    deinit {
        close(self.descriptor)
        ProcessSpawner.waitForPendingSpawn()
    }

    /// Reads until the received text ends with these words.
    func text(until end: String) -> String {
        var text = ""
        while !text.hasSuffix(end) {
            var wanted = pollfd(fd: self.descriptor, events: Int16(POLLIN), revents: 0)
            guard poll(&wanted, 1, 20_000) == 1 else { return text + " (nothing more came)" }
            text += Self.text(of: self.descriptor)
        }
        return text
    }

    /// The text that can be read without waiting.
    static func text(of descriptor: CInt) -> String {
        var bytes: [UInt8] = []
        var part = [UInt8](repeating: 0, count: 65_536)
        while true {
            let count = read(descriptor, &part, part.count)
            guard count > 0 else { break }
            bytes += part[..<count]
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}

extension LogOutput {
    /// An output with the settings that most tests need.
    static func plain(_ place: Destination, maxBytes: Int = 1 << 20, counts: LogLossCounters = LogLossCounters())
        -> LogOutput
    {
        LogOutput(place, maxBytes: maxBytes, counts: counts)
    }

    func write(_ text: String) { self.write(Array(text.utf8)) }
}

/// Waits for something that the logs' thread does; a wait that is too long fails the test.
func until(_ condition: () -> Bool) async {
    let end = ContinuousClock.now + .seconds(20)
    while !condition() {
        guard ContinuousClock.now < end else {
            Issue.record("what was waited for did not come")
            return
        }
        try? await Task.sleep(for: .milliseconds(1))
    }
}
