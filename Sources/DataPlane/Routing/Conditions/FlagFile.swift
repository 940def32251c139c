package import ApusConfiguration
import Base
import Glibc
import Synchronization

/// The file of a `file_exists` condition, which is polled so that routing never waits for a disk.
package final class FlagFile: Sendable {
    /// A change that a poll has found.
    package enum Event: Sendable, Equatable {
        case created, removed
        /// The file's state is unknown, so the last one still applies.
        case failed(reason: String)
    }

    /// A node's flag files, which keep their state for as long as a route refers to them.
    package final class Registry: Sendable {
        private struct Reference { weak var file: FlagFile? }

        private let references: Mutex<[String: Reference]> = Mutex([:])

        package init() {}

        /// Returns the file at a path; blocks for the first poll of a new one.
        func file(at path: String) -> FlagFile {
            if let known = self.references.withLock({ $0[path]?.file }) { return known }
            let file: FlagFile = FlagFile(path)
            return self.references.withLock { references in
                if let known = references[path]?.file { return known }
                references[path] = Reference(file: file)
                return file
            }
        }

        /// Polls the files on other threads, except those whose last poll has not returned.
        package func poll(onChange: @escaping @Sendable (_ path: String, Event) -> Void) {
            let files: [FlagFile] = self.references.withLock { references in
                references = references.filter { $0.value.file != nil }
                return references.values.compactMap(\.file)
            }
            for file in files where !file.isPolling.exchange(true, ordering: .acquiring) {
                file.queue.run {
                    file.poll()
                } completion: { result in
                    file.isPolling.store(false, ordering: .releasing)
                    if case .success(let event?) = result { onChange(file.path, event) }
                }
            }
        }
    }

    private let path: String
    private let queue: BlockingQueue
    private let isPresent: Atomic<Bool>
    private let isPolling: Atomic<Bool> = Atomic(false)
    private let hasFailed: Atomic<Bool> = Atomic(false)

    private init(_ path: String) {
        var status: stat = stat()
        self.path = path
        self.isPresent = Atomic(stat(path, &status) == 0)
        let directory: String = Self.directory(of: path)
        let resource: String = stat(directory, &status) == 0 ? "device \(status.st_dev)" : directory
        self.queue = .shared(for: "flag files in \(resource)", maxThreads: 4)
    }

    /// Whether the file existed at the last poll that succeeded.
    var exists: Bool { self.isPresent.load(ordering: .relaxed) }

    /// Updates the state; blocks.
    func poll() -> Event? {
        var status: stat = stat()
        let code: CInt = stat(self.path, &status) == 0 ? 0 : errno
        let isKnown: Bool = code == 0 || code == ENOENT || code == ENOTDIR
        let hadFailed: Bool = self.hasFailed.exchange(!isKnown, ordering: .relaxed)
        guard isKnown else { return hadFailed ? nil : .failed(reason: String(cString: strerror(code))) }
        guard self.isPresent.exchange(code == 0, ordering: .relaxed) != (code == 0) else { return nil }
        return code == 0 ? .created : .removed
    }

    /// The parent directory, with a trailing slash.
    private static func directory(of path: String) -> String {
        path.lastIndex(of: "/").map { String(path[...$0]) } ?? "./"
    }

    /// Warns if the file could not be seen even if it were created.
    package static func problems(of path: String) -> [ReferencedFileDiagnostic] {
        let directory: String = self.directory(of: path)
        var status: stat = stat()
        guard stat(directory + ".", &status) != 0 else { return [] }
        let code: CInt = errno
        let remedy: String =
            code == EACCES ? "give the service user access to it and its parents" : "create it, or correct the path"
        return [
            ReferencedFileDiagnostic("\(directory): \(String(cString: strerror(code))); \(remedy)", isWarning: true)
        ]
    }
}
