import ApusConfiguration
import Base
import ConfigurationReader
import Glibc
import NIOConcurrencyHelpers
import Rollouts

/// A node's rollout directory, which holds the rollout history, configuration bundles, and the unpacked files being
/// validated or served.
///
/// All methods block.
struct RolloutStore: Sendable {
    /// The names of the checkpoint file and of its backup, from which a node can recover without other members.
    static let checkpointFileNames = ["book", "book.copy"]

    private typealias File = (name: String, contents: [UInt8])

    private let directoryPath: String
    private let settings: Configuration.Rollouts
    private let problems: StateFileProblems?
    /// Serializes writes, because two tasks that store the same bundle use the same temporary files.
    private let writeLock = NIOLock()

    /// Creates the store, or returns nil if the host does not use rollouts.
    init?(of configuration: Configuration, node name: String, problems: StateFileProblems? = nil) {
        guard let settings = configuration.rollouts else { return nil }
        self.directoryPath = SharedStateKind.rollouts.path(node: name, in: configuration.node.stateDirectory)
        (self.settings, self.problems) = (settings, problems)
    }

    /// Returns the first intact checkpoint file's contents, or an empty checkpoint, along with an error message for
    /// each unusable file.
    func readCheckpoint(movesDamagedFiles: Bool) -> (checkpoint: RolloutCheckpoint, problems: [String]) {
        var problems: [String] = []
        for path in Self.checkpointFileNames.map({ "\(self.directoryPath)/\($0)" }) {
            let file = StateFile(path: path, maxSize: 16 << 20, ifUnreadable: .moveAside)
            switch file.load(isReadOnly: !movesDamagedFiles, { RolloutCheckpoint(encodedFile: $0) }) {
            case .loaded(let checkpoint): return (checkpoint, problems)
            case .missing: break
            case .invalid: problems.append("the rollout history \(path) is damaged")
            case .unreadable(let reason): problems.append("the rollout history \(path) cannot be read: \(reason)")
            }
        }
        return (RolloutCheckpoint(), problems)
    }

    /// Saves the rollout state, and deletes configuration bundles that it does not reference and that are not being
    /// served.
    func write(_ checkpoint: RolloutCheckpoint, serving revision: ConfigurationRevision?)
        throws(InvalidConfigurationError)
    {
        let files: [File] = Self.checkpointFileNames.map { ($0, checkpoint.encodedFile) }
        try self.save(files, as: "\(self.directoryPath)/\(Self.checkpointFileNames[0])")
        // A bundle that could not be stored is either no longer needed, as after a rejected rollout, or is fetched again.
        self.problems?.record(nil, for: self.directoryPath)
        let history = checkpoint.history
        // Committed revisions stay unpacked, so that a rollback needs no disk space.
        let inUse = [revision, checkpoint.servedRevision, history.latestAttempt?.revision].compactMap(\.self)
        let unpacked = Set((inUse + history.committedRevisions).map(\.bundleHash))
        let kept = history.bundleHashes.union(unpacked)
        for name in FileOperations.entryNames(in: self.directoryPath)
        where !name.hasPrefix("book") && !name.hasPrefix(".") {
            let hash = String(name.prefix { $0 != "." })
            if !(name == hash ? kept : unpacked).contains(hash) { unlink("\(self.directoryPath)/\(name)") }
        }
    }

    /// Keeps a copy of the stored history and its bundles, before an unrelated history replaces them.
    ///
    /// - Returns: The directory of the copy.
    func preserve(_ history: RolloutHistory) throws(InvalidConfigurationError) -> String {
        // No release deletes entries whose names begin with "book".
        let id: String = String(history.latestAttempt?.id ?? 0, radix: 16)
        let path: String = "\(self.directoryPath)/book.replaced-\(id)"
        if access(path, F_OK) != 0, let error = DirectoryCopy.create(path, from: self.directoryPath) {
            throw InvalidConfigurationError([error])
        }
        return path
    }

    /// Reads a configuration bundle from disk, or returns nil if it is missing or corrupt.
    func readBundle(_ hash: String) -> [UInt8]? {
        guard hash.allSatisfy(\.isHexDigit) else { return nil }
        let file = try? FileContents(
            path: "\(self.directoryPath)/\(hash)",
            maxSize: ConfigurationBundle.maxPackedSize,
            requiresRegularFile: true
        )
        return file.flatMap { ConfigurationBundle.contentHash(of: $0.bytes) == hash ? $0.bytes : nil }
    }

    /// Reads a revision's configuration bundle from disk, and returns its unpacked files.
    ///
    /// With `isReadOnly`, nothing is written, so the files must have been unpacked before.
    func configurationFiles(of revision: ConfigurationRevision, isReadOnly: Bool) throws(InvalidConfigurationError)
        -> RolloutConfigurationFiles
    {
        guard let packed = self.readBundle(revision.bundleHash) else {
            throw InvalidConfigurationError([
                "the bundle of revision \(revision.number), \(self.directoryPath)/\(revision.bundleHash), is missing or damaged"
            ])
        }
        return try self.unpackBundle(packed, hash: revision.bundleHash, isReadOnly: isReadOnly)
    }

    /// Stores a verified bundle and unpacks its files.
    ///
    /// File names in the bundle cannot choose the destination directory. With `isReadOnly`, the files must have been
    /// unpacked before.
    func unpackBundle(_ packedBundle: [UInt8], hash: String, isReadOnly: Bool = false) throws(InvalidConfigurationError)
        -> RolloutConfigurationFiles
    {
        guard let bundle = BinaryPacker.decode(ConfigurationBundle.self, in: packedBundle),
            let first = bundle.files.first,
            bundle.files.count <= ConfigurationBundle.limits.files
        else { throw InvalidConfigurationError(["error: the configuration bundle is corrupt or from a newer release"]) }
        var files: [File] = [(hash, packedBundle)]
        var localPaths: [String: String] = [:]
        for (index, file) in bundle.files.enumerated() {
            // Keep the extension, which determines the format of an error page.
            let name =
                "\(hash).\(index).\(PercentEncoding.encode(String(file.path.suffix(20).reversed().prefix { $0 != "/" }.reversed())).suffix(100))"
            files.append((name, file.bytes))
            localPaths[file.path] = "\(self.directoryPath)/\(name)"
        }
        if !isReadOnly { try self.save(files, as: self.directoryPath) }
        return RolloutConfigurationFiles(
            mainFileName: first.path,
            localPathsByRelativePath: localPaths,
            includedFilesByPattern: bundle.pathsByIncludePattern,
            allowedDirectories: self.settings.allowedDirectories
        )
    }

    /// Writes the files that have changed, and records the result under the path `subject`.
    private func save(_ files: [File], as subject: String)
        throws(InvalidConfigurationError)
    {
        self.writeLock.lock()
        defer { self.writeLock.unlock() }
        for (name, contents) in files {
            let path = "\(self.directoryPath)/\(name)"
            if (try? FileContents(path: path, maxSize: contents.count, requiresRegularFile: true))?.bytes == contents {
                continue
            }
            do throws(FileOperations.Failure) {
                guard mkdir(self.directoryPath, 0o700) == 0 || errno == EEXIST else {
                    throw FileOperations.Failure(systemCall: "mkdir", errno: errno)
                }
                try FileOperations.replaceAtomically(path, with: contents, isPrivate: true)
            } catch {
                self.problems?.record("\(path): \(error.message)", for: subject)
                throw InvalidConfigurationError([
                    "error: cannot write to \(self.directoryPath): \(error.message); check node.state_directory and its disk"
                ])
            }
        }
        self.problems?.record(nil, for: subject)
    }
}
