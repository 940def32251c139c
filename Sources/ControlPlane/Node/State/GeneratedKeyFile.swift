import Base
import Cluster
import Glibc
import Gossip
import Logging
import Synchronization

/// The file `sticky.key`, which holds the key for cookies and QUIC connections if the configuration names no key file.
final class GeneratedKeyFile: Sendable {
    private struct State {
        /// The key that is used while the file cannot be read or created.
        var unsavedKey: String?
        var wasLoaded: Bool = false
    }

    let path: String
    private let problems: StateFileProblems
    private let logger: Logger
    private let state: Mutex<State> = Mutex(State())

    init(in directory: String, problems: StateFileProblems, logger: Logger) {
        (self.path, self.problems, self.logger) = ("\(directory)/sticky.key", problems, logger)
    }

    /// Reads the file, first creating it if it is missing or damaged; blocks.
    ///
    /// If the disk fails, the result is a key that is saved later.
    ///
    /// - Throws: If the file has become invalid since it was loaded. The node then keeps its keys and their sessions.
    func load() throws(KeyFileError) -> KeyRing {
        try self.state.withLock { state throws(KeyFileError) in
            var generator: SystemRandomNumberGenerator = SystemRandomNumberGenerator()
            let key: String = state.unsavedKey ?? ClusterKey.generateBase64(using: &generator)
            var error: String? = state.wasLoaded ? nil : self.moveAsideIfDamaged()
            do throws(KeyFileError) {
                if error == nil {
                    let ring: KeyRing = try ClusterKeyFile.readOrCreate(at: self.path, key: key)
                    state = State(wasLoaded: true)
                    self.problems.record(nil, for: self.path)
                    return ring
                }
            } catch let failure {
                guard let cause = failure.accessFailure else { throw failure }
                error = "\(self.path): \(cause)"
            }
            if state.unsavedKey == nil {
                let reason: Logger.Metadata = ["reason": "\(error ?? "")"]
                self.logger.warning("cannot persist the sticky cookie key: sessions end on restart", metadata: reason)
            }
            state.unsavedKey = key
            self.problems.record(error, for: self.path) { _ = try? self.load() }
            return try ClusterKeyFile.parse(Array(key.utf8), fileName: self.path)
        }
    }

    /// Moves the file aside if its contents are invalid, and returns an error message if that fails.
    private func moveAsideIfDamaged() -> String? {
        // A symbolic link leads to an operator's file.
        let descriptor: CInt = open(self.path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        // Of two instances that start together, the second must not move the file that the first has just created.
        flock(descriptor, LOCK_EX)
        defer { flock(descriptor, LOCK_UN) }
        do throws(KeyFileError) {
            _ = try ClusterKeyFile.read(at: self.path)
        } catch {
            guard error.accessFailure == nil else { return nil }
            let file: StateFile = StateFile(
                path: self.path,
                maxSize: ClusterKeyFile.maxFileBytes,
                ifUnreadable: .protect
            )
            guard rename(file.path, file.damagedPath) == 0 else {
                let failure: FileOperations.Failure = FileOperations.Failure(systemCall: "rename", errno: errno)
                return "\(self.path): \(failure.message)"
            }
            self.logger.warning(
                "damaged state file moved aside",
                metadata: ["file": "\(self.path)", "reason": "is no valid key file; a new key ends existing sessions"]
            )
        }
        return nil
    }
}

extension KeyFileError {
    /// Why the key file could not be read or created, or nil if its contents are invalid.
    fileprivate var accessFailure: String? {
        switch self.issues.first?.problem {
        case .unreadable, .notCreated, .notRegularFile: self.issues.first?.problem.message
        default: nil
        }
    }
}
