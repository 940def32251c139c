import Base
import Glibc
import Synchronization

/// Caches the parsed contents of a small system file, such as `/etc/hosts`, and rereads it when it changes.
final class WatchedFile<Value: Sendable>: Sendable {
    private let parse: @Sendable (String) -> Value
    private let pollerAndCachedValue: Mutex<(poller: FilePoller, value: Value?)>

    /// Watches a file; one that cannot be read counts as empty.
    init(_ path: String, parse: @escaping @Sendable (String) -> Value) {
        self.pollerAndCachedValue = Mutex((FilePoller(path: path), nil))
        self.parse = parse
    }

    var value: Value {
        pollerAndCachedValue.withLock { cached in
            if cached.poller.poll() == .unchanged, let value = cached.value { return value }
            let value = parse(Self.readText(cached.poller.path))
            cached.value = value
            return value
        }
    }

    private static func readText(_ path: String) -> String {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { return "" }
        defer { close(descriptor) }
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 65_536)
        while true {
            let count = read(descriptor, &chunk, chunk.count)
            guard count > 0 else { return String(decoding: bytes, as: UTF8.self) }
            bytes += chunk[..<count]
        }
    }
}
