import Base
import Logging
import NIOCore

/// Reloads password files, key files and JWKS URLs.
package struct AuthKeyRefresher: Sendable {
    /// Reads the system's CA store.
    private static let queue: BlockingQueue = BlockingQueue(maxThreads: 1)

    let authCache: AuthResultCache
    let controlLoop: any EventLoop
    let logger: Logger

    /// Reloads the password and key files that have changed.
    package func reloadAuthFiles() {
        for file in self.authCache.watchedAuthFiles { file.reloadInBackground { Self.logChange($0, self.logger) } }
    }

    /// Fetches the JWKS URLs that are due for a refresh.
    package func refreshRemoteJWKS() async {
        let keys = self.authCache.remoteKeySets
        guard !keys.isEmpty else { return }
        let (authCache, controlLoop, logger) = (self.authCache, self.controlLoop, self.logger)
        let client = try? await Self.queue.run { try authCache.httpClient(on: controlLoop) }
        guard let client else { return }
        await withTaskGroup(of: Void.self) { group in
            for keys in keys { group.addTask { Self.logChange(await keys.refresh(using: client), logger) } }
        }
    }

    private static func logChange(_ change: FileReloadResult, _ logger: Logger) {
        switch change {
        case .none: break
        case .reloaded: logger.notice("reloaded password file or JWT signing keys")
        case .rejected(let reason):
            logger.error(
                "failed to reload password file or JWT signing keys; keeping the previous ones",
                metadata: ["reason": "\(reason)"]
            )
        }
    }
}
