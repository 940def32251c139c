import ApusConfiguration
import Auth
package import Base
import Cryptography
import Gossip
import Logging
import NIOConcurrencyHelpers
import NIOCore
package import SharedTables

/// A request that asks the cluster member that owns an OIDC session to refresh its tokens.
package struct OIDCRefreshRequest: BinaryPackable, Sendable {
    /// An identifier of the OIDC client that the session belongs to, derived by ``OIDCStateEncryptor``.
    var oidcClientFingerprint = ""
    var host = ""
    var sealedSession: [UInt8] = []

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packString(&oidcClientFingerprint)
        packer.packString(&host)
        packer.packBytes(&sealedSession)
    }
}

/// The cluster operations that OIDC sessions need.
package protocol OIDCSessionClusterOperations: Sendable {
    /// Asks the cluster member that owns an OIDC session to refresh it, and returns the session's table entries.
    ///
    /// Returns nil if this node is the owner.
    func delegateTokenRefreshToMember(_ request: OIDCRefreshRequest, sessionKey: SharedTableKey) async
        -> [SharedTableRecord]?
    /// Replicates session table entries, and waits a bounded time until they are sent and on disk.
    func replicate(_ records: [SharedTableRecord]) async
}

/// A node's OIDC state, which survives reloads.
package final class OIDCSessionRegistry: Sendable {
    private struct State {
        var cookieSecrets: [SymmetricKey] = []
        var clusterMembers: (any OIDCSessionClusterOperations)?
        var managers: [WeakManager] = []
    }

    private struct WeakManager {
        weak var sessionManager: OIDCSessionManager?
    }

    /// The table of OIDC sessions and logouts that is replicated across the cluster.
    package let sessionTable = SharedTable(entries: 192_000, bytes: 128 << 20, seed: .random(in: 1 ... .max))
    /// The OIDC sessions whose token refresh this node is performing or awaiting.
    ///
    /// They are tracked here because two ``OIDCSessionManager`` objects may serve one session during a reload.
    let refreshesInProgress = NIOLockedValueBox<(own: Set<SharedTableKey>, awaited: Set<SharedTableKey>)>(([], []))
    /// The sessions of the cookies that routes have seen, so that a cookie is not decrypted for each request.
    let cookieCache: OIDCCookieCache = OIDCCookieCache()
    private let cookieKeySource: QUICSharedState.KeySource?
    private let eventLoop: any EventLoop
    private let logger: Logger
    private let state = NIOLockedValueBox(State())

    init(keys: QUICSharedState.KeySource?, eventLoop: any EventLoop, logger: Logger) {
        (self.cookieKeySource, self.eventLoop, self.logger) = (keys, eventLoop, logger)
    }

    /// Sets the cluster members that OIDC sessions are replicated to.
    ///
    /// Pass nil to drop the reference.
    package func setClusterOperations(_ operations: (any OIDCSessionClusterOperations)?) {
        self.state.withLockedValue { $0.clusterMembers = operations }
    }

    var clusterOperations: (any OIDCSessionClusterOperations)? { self.state.withLockedValue { $0.clusterMembers } }

    /// Reads the OIDC cookie encryption keys for a configuration that is being loaded.
    ///
    /// May block.
    func loadCookieEncryptionKeys(for configuration: Configuration) throws {
        let isEnabled = configuration.listeners.contains(where: \.hasOIDC)
        let secrets = isEnabled ? try self.cookieKeySource?(configuration).keys.map(\.secret) : nil
        self.state.withLockedValue { $0.cookieSecrets = secrets ?? [] }
    }

    /// Whether any listener uses OIDC, in which case all listeners strip its cookies.
    var isEnabled: Bool { self.state.withLockedValue { !$0.cookieSecrets.isEmpty } }

    /// Returns the session manager shared by all routes of an OIDC client.
    ///
    /// It is replaced when the cookie keys change.
    func sessionManager(of client: Route.OIDC.Client) -> OIDCSessionManager {
        self.state.withLockedValue { state in
            state.managers.removeAll { $0.sessionManager == nil }
            let known = state.managers.compactMap(\.sessionManager).filter { $0.provider.clientSettings == client }
            if let same = known.first(where: { $0.cookieSecrets == state.cookieSecrets }) { return same }
            let provider =
                known.first?.provider ?? OIDCProviderClient(client, eventLoop: self.eventLoop, logger: self.logger)
            let sessionManager = OIDCSessionManager(provider, cookieSecrets: state.cookieSecrets, of: self)
            state.managers.append(WeakManager(sessionManager: sessionManager))
            return sessionManager
        }
    }

    /// Starts a token refresh for another cluster member.
    ///
    /// Returns the session's table entries, or nil if it cannot be decrypted.
    package func handleRefreshRequest(_ request: OIDCRefreshRequest) -> [SharedTableRecord]? {
        let managers = self.state.withLockedValue { $0.managers.compactMap(\.sessionManager) }
        return managers.last { $0.encryptor.clientFingerprint == request.oidcClientFingerprint }?.handleRefreshRequest(
            request
        )
    }
}
