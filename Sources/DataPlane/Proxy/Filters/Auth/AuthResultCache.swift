import Auth
import Backends
import Base
import Cryptography
import Glibc
import HTTPClient
import HTTPWire
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix

/// Caches password and token verification results across event loops and reloads.
///
/// Password hashing takes tens of milliseconds by design, so it runs on dedicated threads, and concurrent requests with
/// the same password share one check. Clients are served round-robin, so a brute-force attack does not delay other
/// clients. Only HMACs of the credentials are stored.
final class AuthResultCache: Sendable {
    private enum Entry {
        case cached(PresentedCredential.VerificationResult, until: UInt64)
        /// Verification is in progress, and these callbacks wait for the result.
        case pending([@Sendable (PresentedCredential.VerificationResult?) -> Void])
    }

    private struct State {
        var entries: [[UInt8]: Entry] = [:]
        var pendingCount = 0
        /// Credentials awaiting verification, queued by client address.
        var verificationQueue = FairQueue<IPAddress?, PresentedCredential>(
            maxEntriesPerClient: AuthResultCache.maxPendingPerClient
        )
        var files: [WeakAuthFile] = []
        var remoteKeyReferences: [WeakRemoteJWKS] = []
        /// The HTTP client that fetches JWT signing keys from JWKS URLs, or nil until it is first needed.
        var jwksHTTPClient: HTTPClient?
    }

    private struct WeakRemoteJWKS {
        weak var keys: RemoteJWKS?
    }

    private struct WeakAuthFile {
        weak var file: (any ReloadableFromFiles & AnyObject)?
    }

    /// The maximum number of credentials waiting for verification.
    ///
    /// With more, clients would time out before their turn.
    private static let maxPendingVerifications = 4_096
    private static let maxPendingPerClient = 32
    private static let maxEntries = 65_536
    /// The threads that verify credentials.
    ///
    /// They are never stopped, so every request gets its result until the process exits.
    private static let threadPool: NIOThreadPool = {
        let threadPool = NIOThreadPool(numberOfThreads: max(1, ProcessLimits.usableCoreCount / 2))
        threadPool.start()
        return threadPool
    }()

    private let hmac = HMACSHA256(
        key: SymmetricKey(data: (0..<SHA256.byteCount).map { _ in UInt8.random(in: .min ... .max) })
    )
    private let state = NIOLockedValueBox(State())

    /// Returns the key under which a credential is cached: an HMAC of the byte strings with a random per-process
    /// secret.
    func cacheKey(credentialKind: String, components: [[UInt8]]) -> [UInt8] {
        // Prefix each part with its length, so that different lists cannot produce the same HMAC input.
        self.hmac.authenticationCode(
            of: components.reduce(into: Array(credentialKind.utf8)) { $0 += Array(" \($1.count) ".utf8) + $1 }
        )
    }

    /// Returns the unexpired cached result for a credential, if any.
    ///
    /// `now` is monotonic time in nanoseconds.
    func cachedResult(of credential: PresentedCredential, now: UInt64) -> PresentedCredential.VerificationResult? {
        self.state.withLockedValue { state in
            if case .cached(let result, let until)? = state.entries[credential.cacheKey], now < until {
                result
            } else {
                nil
            }
        }
    }

    /// Verifies a credential, or joins a verification of the same credential that is in progress.
    ///
    /// `now` is monotonic time in nanoseconds. `completion` is called on any thread, with nil if the queue is full.
    func verify(
        _ credential: PresentedCredential,
        of client: IPAddress?,
        now: UInt64,
        completion: @escaping @Sendable (PresentedCredential.VerificationResult?) -> Void
    ) {
        enum Step { case complete(PresentedCredential.VerificationResult?), wait, verify }
        let step = self.state.withLockedValue { state -> Step in
            switch state.entries[credential.cacheKey] {
            case .cached(let result, let until)? where now < until: return .complete(result)
            case .pending(let others)?:
                state.entries[credential.cacheKey] = .pending(others + [completion])
                return .wait
            case .cached?, nil:
                guard state.pendingCount < Self.maxPendingVerifications,
                    state.verificationQueue.tryEnqueue(credential, for: client)
                else {
                    return .complete(nil)
                }
                if state.entries.count >= Self.maxEntries { Self.evictResults(in: &state, now: now) }
                state.pendingCount += 1
                state.entries[credential.cacheKey] = .pending([completion])
                return .verify
            }
        }
        switch step {
        case .complete(let result): completion(result)
        case .wait: break
        case .verify:
            // One task per queued credential. Each task takes the next one in the fair queue, not necessarily this one.
            Self.threadPool.submit { _ in self.verifyNext(now: now) }
        }
    }

    private func verifyNext(now: UInt64) {
        guard let credential = self.state.withLockedValue({ $0.verificationQueue.dequeue() }) else { return }
        // Lower this thread's priority so that password hashing does not delay the event loops. On Linux the priority
        // is per thread.
        setpriority(CInt(PRIO_PROCESS.rawValue), 0, 10)
        let (result, lifetime) = credential.verify()
        for completion in self.storeAndTakeWaiters(result, of: credential, expiresAt: now &+ lifetime) {
            completion(result)
        }
        self.state.withLockedValue { $0.pendingCount -= 1 }
    }

    var hasPendingVerifications: Bool { self.state.withLockedValue { $0.pendingCount > 0 } }

    /// Caches a credential's verification result, and returns the completion handlers that are waiting for it.
    private func storeAndTakeWaiters(
        _ result: PresentedCredential.VerificationResult,
        of credential: PresentedCredential,
        expiresAt: UInt64
    ) -> [@Sendable (PresentedCredential.VerificationResult?) -> Void] {
        self.state.withLockedValue { state in
            let previous = state.entries.updateValue(.cached(result, until: expiresAt), forKey: credential.cacheKey)
            if case .pending(let waiting)? = previous { return waiting }
            return []
        }
    }

    /// Evicts expired results, or all results if the cache is still full.
    private static func evictResults(in state: inout State, now: UInt64) {
        func retainEntries(_ shouldKeep: (UInt64) -> Bool) {
            state.entries = state.entries.filter {
                if case .cached(_, let until) = $0.value { shouldKeep(until) } else { true }
            }
        }
        retainEntries { now < $0 }
        if state.entries.count >= Self.maxEntries { retainEntries { _ in false } }
    }

    // MARK: Files

    /// Loads a password or key file, blocking the thread, and watches it for changes while it is in use.
    func loadAuthFile<Content>(
        _ path: String,
        parse: @escaping @Sendable ([UInt8]) throws -> Content
    ) throws -> WatchedCredentialFile<Content> {
        let file = try WatchedCredentialFile(path, parse: parse)
        self.state.withLockedValue { $0.files.append(WeakAuthFile(file: file)) }
        return file
    }

    /// Returns the key set for a JWKS URL, shared between routes and across reloads.
    func remoteKeySet(at url: String) throws -> RemoteJWKS {
        let known = self.state.withLockedValue {
            $0.remoteKeyReferences.lazy.compactMap(\.keys).first { $0.url == url }
        }
        if let known { return known }
        let keys = try RemoteJWKS(url)
        self.state.withLockedValue { $0.remoteKeyReferences.append(WeakRemoteJWKS(keys: keys)) }
        return keys
    }

    /// The remote JWKS instances that a route still references.
    var remoteKeySets: [RemoteJWKS] {
        self.state.withLockedValue { state in
            state.remoteKeyReferences.removeAll { $0.keys == nil }
            return state.remoteKeyReferences.compactMap(\.keys)
        }
    }

    /// Returns the HTTP client for JWKS URLs.
    ///
    /// The first call creates the client and blocks the thread.
    func httpClient(on eventLoop: any EventLoop) throws -> HTTPClient {
        if let client = self.state.withLockedValue({ $0.jwksHTTPClient }) { return client }
        let client = try HTTPClient(eventLoop: eventLoop)
        self.state.withLockedValue { $0.jwksHTTPClient = client }
        return client
    }

    var watchedAuthFiles: [any ReloadableFromFiles] {
        self.state.withLockedValue { state in
            state.files.removeAll { $0.file == nil }
            return state.files.compactMap(\.file)
        }
    }
}
