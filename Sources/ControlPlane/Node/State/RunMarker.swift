import Base
import Control
import Glibc
import Synchronization

/// A file that a node creates when it starts and removes when it stops, so that the next run can detect a crash.
///
/// The file is `running-CONTEXT-RANDOM-NAME`. It is empty, so it needs no space on a full disk. The node keeps it locked,
/// which distinguishes a crashed node from a running one with the same name. All operations block.
final class RunMarker: Sendable {
    private static let prefix: String = "running"

    private let directory: String
    private let encodedName: String
    private let context: String?
    private let file: Mutex<(path: String, descriptor: CInt)?> = Mutex(nil)

    /// Creates a marker without a file.
    ///
    /// A file from another boot, version or directory is no sign of a crash: the host lost power, another version may have
    /// run since, or the file was copied from a running node.
    init(
        node: String,
        in directory: String,
        bootID: String? = RunMarker.readBootID(),
        version: String = BuildInfo.version
    ) {
        (self.directory, self.encodedName) = (directory, PercentEncoding.encode(node))
        var status: stat = stat()
        guard let bootID, stat(directory, &status) == 0 else {
            self.context = nil
            return
        }
        self.context = String(HashMixer.hash("\(bootID) \(version) \(status.st_ino)"), radix: 16)
    }

    deinit {
        guard let file = self.file.withLock({ $0 }) else { return }
        // A child process that is being started may still have the descriptor.
        flock(file.descriptor, LOCK_UN)
        close(file.descriptor)
    }

    /// Replaces the files that earlier runs left behind with this run's, and returns whether one of those runs crashed.
    func create() -> Bool {
        guard let context = self.context else { return false }
        let contexts: [String] = FileOperations.entryNames(in: self.directory).compactMap(self.removeIfAbandoned)
        let run: String = String(UInt32.random(in: .min ... .max), radix: 16)
        let path: String = "\(self.directory)/\(Self.prefix)-\(context)-\(run)-\(self.encodedName)"
        // A failure is not reported, because the node's other writes to the directory report theirs.
        let descriptor: CInt = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o640)
        if descriptor >= 0 {
            flock(descriptor, LOCK_EX | LOCK_NB)
            self.file.withLock { $0 = (path, descriptor) }
        }
        return contexts.contains(context)
    }

    /// Records a clean stop.
    func remove() {
        guard let file = self.file.withLock({ $0.take() }) else { return }
        // If the directory has become inaccessible, a size other than 0 records the stop.
        if unlink(file.path) != 0 { _ = ftruncate(file.descriptor, 1) }
        close(file.descriptor)
    }

    /// Removes a file if it is the marker of an ended run of this node, and returns its context unless the run stopped cleanly.
    private func removeIfAbandoned(_ name: String) -> String? {
        let parts: [Substring] = name.split(separator: "-", maxSplits: 3, omittingEmptySubsequences: false)
        guard parts.count == 4, parts[0] == Self.prefix, parts[3] == self.encodedName else { return nil }
        let path: String = "\(self.directory)/\(name)"
        let descriptor: CInt = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        // A file that cannot be removed may be from a clean stop on a disk that had become read-only.
        guard flock(descriptor, LOCK_SH | LOCK_NB) == 0, unlink(path) == 0 else { return nil }
        return lseek(descriptor, 0, SEEK_END) == 0 ? String(parts[1]) : nil
    }

    static func readBootID() -> String? {
        let file: FileContents? = try? FileContents(path: "/proc/sys/kernel/random/boot_id", maxSize: 64)
        return file.map { String(decoding: $0.bytes, as: UTF8.self) }
    }
}
