import ApusConfiguration
import Backends
import Cluster
import Glibc
import Gossip
import Proxy

extension Node {
    /// Returns the source of sticky cookie keys: a pool's `key_file`, or else the node's keys.
    static func makeStickyKeyLoader(defaultKeySource: @escaping QUICSharedState.KeySource) -> StickyKeyLoader {
        { configuration in
            var keys: [String: KeyRing] = [:]
            for pool in configuration.pools {
                guard let sticky = pool.stickySessions, sticky.taggedName != nil else { continue }
                keys[pool.name] =
                    try sticky.keyFile.map { try ClusterKeyFile.read(at: $0) } ?? defaultKeySource(configuration)
            }
            return keys
        }
    }

    /// Returns the source of the keys for client cookies and QUIC connections.
    ///
    /// They come from the cluster's key file, or else from a file generated in the state directory so that they survive
    /// a restart. Instances that share the directory share the file.
    static func makeCookieAndQUICKeySource(_ context: ClusterContext) -> QUICSharedState.KeySource {
        let generated: GeneratedKeyFile = GeneratedKeyFile(
            in: context.configuration.node.stateDirectory,
            problems: context.directory.problems,
            logger: context.logger
        )
        return { configuration in
            if case .keyFile(let path)? = configuration.cluster?.security { return try ClusterKeyFile.read(at: path) }
            let isConfigured: Bool = configuration.pools.contains { $0.stickySessions?.keyFile == generated.path }
            return try isConfigured ? ClusterKeyFile.read(at: generated.path) : generated.load()
        }
    }

    /// Validates a file of secret keys that several nodes share.
    static func validateKeyFile(at path: String) -> [ReferencedFileDiagnostic] {
        do throws(KeyFileError) {
            _ = try ClusterKeyFile.read(at: path)
        } catch {
            return error.issues.map {
                ReferencedFileDiagnostic("\(path)\($0.line.map { ":\($0)" } ?? ""): \($0.problem.message)")
            }
        }
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IROTH != 0 else { return [] }
        return [
            ReferencedFileDiagnostic("\(path): the key file is world-readable; run chmod o-r on it", isWarning: true)
        ]
    }

    /// Validates the cluster key file.
    ///
    /// A missing file is only a warning if its directory is missing too, because the check is then probably not running
    /// on a cluster node.
    static func validateClusterKeyFile(at path: String) -> [ReferencedFileDiagnostic] {
        let directory = path.lastIndex(of: "/").map { path[..<$0] } ?? ""
        guard access(path, F_OK) != 0, errno == ENOENT, !directory.isEmpty, access(String(directory), F_OK) != 0 else {
            return Self.validateKeyFile(at: path)
        }
        return [
            ReferencedFileDiagnostic(
                "\(path): not on this host; create it with `apus keygen` where the node runs",
                isWarning: true
            )
        ]
    }
}
