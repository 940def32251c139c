import Base
import Logging
import NIOCore
import NIOPosix

/// Reloads password files, key files and JWKS URLs.
package struct AuthKeyRefresher: Sendable {
    let authCache: AuthResultCache
    let controlLoop: any EventLoop
    let logger: Logger

    /// Reloads the password and key files that have changed.
    package func reloadAuthFiles() async {
        let files = self.authCache.watchedAuthFiles
        guard !files.isEmpty else { return }
        let logger = self.logger
        // File I/O blocks, so use the thread pool.
        try? await NIOThreadPool.singleton.runIfActive {
            for file in files { Self.logChange(file.reloadIfChanged(), logger) }
        }
    }

    /// Fetches the JWKS URLs that are due for a refresh.
    package func refreshRemoteJWKS() async {
        let keys = self.authCache.remoteKeySets
        guard !keys.isEmpty else { return }
        let (authCache, controlLoop, logger) = (self.authCache, self.controlLoop, self.logger)
        let client = try? await NIOThreadPool.singleton.runIfActive { try authCache.httpClient(on: controlLoop) }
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
