import ApusConfiguration
import Backends
import Cluster
import Glibc
import Gossip
import Logging
import NIOConcurrencyHelpers
import Proxy

extension Node {
    /// Where the keys of sticky cookies come from: a pool's `key_file`, else the node's.
    static func stickyKeys(beside shared: @escaping QUICShared.KeySource) -> StickyKeys {
        { configuration in
            var keys: [String: KeyRing] = [:]
            for pool in configuration.pools {
                guard let sticky = pool.sticky else { continue }
                keys[pool.name] = try sticky.keyFile.map { try KeyFile.read(at: $0) } ?? shared(configuration)
            }
            return keys
        }
    }

    /// Where the keys come from that clients' cookies and connections depend on: the cluster's file, else one that this node makes
    /// in its state directory, so that they are good after a restart; instances that share the directory share it.
    static func sharedKeys(logger: Logger) -> QUICShared.KeySource {
        let made = NIOLockedValueBox<KeyRing?>(nil)
        return { configuration in
            if case .keyFile(let path)? = configuration.cluster?.security { return try KeyFile.read(at: path) }
            return try Self.ownKeys(configuration, made: made, logger: logger)
        }
    }

    /// What is wrong with a file of keys that nodes share.
    static func problems(ofKeys path: String) -> [FileProblem] {
        do throws(KeyFileError) {
            _ = try KeyFile.read(at: path)
        } catch {
            return error.faults.map { FileProblem("\(path)\($0.line.map { ":\($0)" } ?? ""): \($0.problem.text)") }
        }
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IROTH != 0 else { return [] }
        return [FileProblem("\(path): everybody may read these keys; chmod o-r it", isWarning: true)]
    }

    /// What is wrong with the keys of a cluster.
    ///
    /// On a host without their folder, such as one where configurations are only written, it is no error that they are missing.
    static func problems(ofClusterKeys path: String) -> [FileProblem] {
        let folder = path.lastIndex(of: "/").map { path[..<$0] } ?? ""
        guard access(path, F_OK) != 0, errno == ENOENT, !folder.isEmpty, access(String(folder), F_OK) != 0 else {
            return Self.problems(ofKeys: path)
        }
        return [
            FileProblem("\(path): not on this host; make it with `apus keygen` where the node runs", isWarning: true)
        ]
    }

    /// The keys in the node's state directory; where no file can be made, a key that lives as long as the process.
    private static func ownKeys(
        _ configuration: Configuration,
        made: NIOLockedValueBox<KeyRing?>,
        logger: Logger
    ) throws -> KeyRing {
        var generator = SystemRandomNumberGenerator()
        let path = "\(configuration.node.stateDirectory)/sticky.key"
        do {
            return try KeyFile.readOrMake(at: path, using: &generator)
        } catch {
            // A file that is there but holds no key is for an operator to correct.
            guard error.isUnusable else { throw error }
            if let ring = made.withLockedValue({ $0 }) { return ring }
            let reasons: Logger.Metadata = ["reason": "\(error)"]
            logger.warning("the key of sticky cookies is not kept: sessions end at a restart", metadata: reasons)
            let text = "\(ClusterKey.newText(using: &generator))\n"
            let ring = try KeyFile.read(Array(text.utf8), file: path)
            made.withLockedValue { $0 = ring }
            return ring
        }
    }
}

extension KeyFileError {
    /// Whether the file cannot be read, or be made where there is none.
    fileprivate var isUnusable: Bool {
        self.faults.contains { fault in
            switch fault.problem {
            case .unreadable, .noFile: true
            default: false
            }
        }
    }
}
