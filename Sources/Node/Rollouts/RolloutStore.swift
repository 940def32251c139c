import ApusConfiguration
import Base
import Glibc
import Rollouts
import Statistics

/// A node's rollout directory, with the history, the bundles, and the unpacked files being validated or served.
///
/// All methods block.
struct RolloutStore: Sendable {
    private static let magic = Array("apus rollouts 1\n".utf8)

    private let path: String
    private let settings: Configuration.Rollouts

    /// Creates the store, or returns nil if the host does not use rollouts.
    init?(of configuration: Configuration, node name: String) {
        guard let settings = configuration.rollouts else { return nil }
        (self.path, self.settings) = (
            "\(configuration.node.stateDirectory)/rollouts-\(PercentEncoding.encode(name))", settings
        )
    }

    /// Reads the history, which is empty if the file is missing.
    ///
    /// A corrupt file is moved aside, since other members have a copy.
    func readHistory() -> RolloutHistory {
        guard let bytes = try? FileContents(path: "\(self.path)/book", maxSize: 16 << 20, isRegular: true).bytes else {
            return RolloutHistory()
        }
        let history =
            bytes.starts(with: Self.magic)
            ? Packer.value(RolloutHistory.self, in: Array(bytes.dropFirst(Self.magic.count))) : nil
        if history == nil { FileOperations.move("\(self.path)/book", to: "\(self.path)/book.damaged") }
        return history ?? RolloutHistory()
    }

    /// Writes the history, and deletes bundles that are neither in it nor being served.
    func write(_ history: RolloutHistory, serving revision: Revision?) throws(InvalidConfigurationError) {
        try self.write("book", Self.magic + Packer.bytes(history))
        let unpacked = Set(
            [revision, history.current?.revision, history.current?.baseRevision].compactMap { $0?.hash }
        )
        let kept = history.bundleHashes.union(unpacked)
        for name in FileOperations.entryNames(in: self.path) where !name.hasPrefix("book") && !name.hasPrefix(".") {
            let hash = String(name.prefix { $0 != "." })
            if !(name == hash ? kept : unpacked).contains(hash) { unlink("\(self.path)/\(name)") }
        }
    }

    /// Reads a bundle, or returns nil if it is missing or corrupt.
    func readBundle(_ hash: String) -> [UInt8]? {
        guard hash.allSatisfy(\.isHexDigit) else { return nil }
        let file = try? FileContents(
            path: "\(self.path)/\(hash)",
            maxSize: ConfigurationBundle.maxPackedSize,
            isRegular: true
        )
        return file.flatMap { ConfigurationBundle.hash(of: $0.bytes) == hash ? $0.bytes : nil }
    }

    /// Stores a verified bundle and unpacks its files.
    ///
    /// File names in the bundle cannot choose the destination directory.
    func unpack(_ packed: [UInt8], hash: String) throws(InvalidConfigurationError) -> SharedFragment {
        guard let bundle = Packer.value(ConfigurationBundle.self, in: packed), let first = bundle.files.first,
            bundle.files.count <= ConfigurationBundle.limits.files
        else { throw InvalidConfigurationError(["error: the bundle is corrupt or from a newer release"]) }
        try self.write(hash, packed, skipIfIdentical: true)
        var places: [String: String] = [:]
        for (index, file) in bundle.files.enumerated() {
            // Keep the extension, which determines the format of an error page.
            let name =
                "\(hash).\(index).\(PercentEncoding.encode(String(file.path.suffix(20).reversed().prefix { $0 != "/" }.reversed())).suffix(100))"
            try self.write(name, file.bytes, skipIfIdentical: true)
            places[file.path] = "\(self.path)/\(name)"
        }
        return SharedFragment(
            name: first.path,
            localPaths: places,
            includeMatches: bundle.pathsByIncludePattern,
            directory: self.settings.directory
        )
    }

    private func write(_ name: String, _ bytes: [UInt8], skipIfIdentical: Bool = false)
        throws(InvalidConfigurationError)
    {
        let path = "\(self.path)/\(name)"
        if skipIfIdentical, (try? FileContents(path: path, maxSize: bytes.count, isRegular: true))?.bytes == bytes {
            return
        }
        mkdir(self.path, 0o700)
        do throws(FileOperations.Failure) {
            try FileOperations.replace(path, with: bytes, isPrivate: true)
        } catch {
            throw InvalidConfigurationError([
                "error: cannot write to \(self.path): \(error.text); check node.state_directory and its disk"
            ])
        }
    }
}
