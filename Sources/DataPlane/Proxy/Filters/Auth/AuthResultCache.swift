import Auth
import Backends
import Base
import Cryptography
import Glibc
import HTTPClient
import HTTPWire
import NIOConcurrencyHelpers
import NIOCore
import Synchronization

/// Caches password and token verification results across event loops and reloads.
///
/// Password hashing takes tens of milliseconds by design, so it runs on dedicated threads, and concurrent requests with
/// the same password share one check. Clients are served round-robin, so a brute-force attack does not delay other
/// clients. Only HMACs of the credentials are stored.
final class AuthResultCache: Sendable {
    /// A request that waits for a verification.
    private struct Waiter {
        let bytes: Int
        let completion: @Sendable (PresentedCredential.VerificationResult?) -> Void
    }

    private struct State {
        /// The waiters of each verification in progress, by cache key.
        var waiters: [CredentialKey: [Waiter]] = [:]
        /// The memory of all waiters, which stay even if their clients have left.
        var waitingBytes: Int = 0
        var maxWaitingBytes: Int = .max
        var pendingCount = 0
        /// Credentials awaiting verification, queued by client address.
        var verificationQueue = FairQueue<IPAddress?, PresentedCredential>(
            maxEntriesPerClient: AuthResultCache.maxPendingPerClient
        )
        var files: [WeakAuthFile] = []
        /// The files that routes share until the next reload, by content type and path.
        var sharedFiles: [String: WeakAuthFile] = [:]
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
    /// The size above which a request head is unusual.
    private static let largeHeadBytes: Int = 4_096
    /// In nanoseconds.
    private static let queueingTimeAfterRejection: UInt64 = 1_000_000_000
    /// The threads that verify credentials.
    private static let threads: BlockingQueue = BlockingQueue(
        maxThreads: max(1, ProcessLimits.usableCoreCount / 2),
        keepsThread: true
    )

    private let hmac = HMACSHA256(
        key: SymmetricKey(data: (0..<SHA256.byteCount).map { _ in UInt8.random(in: .min ... .max) })
    )
    private let state = NIOLockedValueBox(State())
    /// The monotonic time until which no credential is verified on an event loop.
    private let queuesAllUntil: Synchronization.Atomic<UInt64> = .init(0)
    let results: CredentialCache<CredentialKey, PresentedCredential.VerificationResult> = CredentialCache()

    /// Limits the bytes of the cached results, and those of the requests that wait for a result.
    func setMemoryLimits(results: Int, waiting: Int) {
        self.results.setLimit(results)
        self.state.withLockedValue { $0.maxWaitingBytes = waiting }
    }

    /// Returns the key under which a credential is cached: an HMAC of the byte strings with a random per-process
    /// secret.
    func cacheKey(kind: StaticString, addParts: (inout CredentialKey.Builder) -> Void) -> CredentialKey {
        var builder: CredentialKey.Builder = CredentialKey.Builder(self.hmac)
        builder.add(UnsafeRawBufferPointer(kind))
        addParts(&builder)
        return builder.finish()
    }

    /// Returns the unexpired cached result for a credential, if any.
    ///
    /// `now` is monotonic time in nanoseconds.
    func cachedResult(of credential: PresentedCredential, now: UInt64) -> PresentedCredential.VerificationResult? {
        self.results[credential.cacheKey].flatMap { now < $0.expiry ? $0.value : nil }
    }

    /// Verifies a credential on the calling event loop if that costs less than queueing it; otherwise returns nil.
    ///
    /// Only an issuer can create valid tokens, but anyone can send invalid ones. A rejection therefore sends all
    /// tokens to the fair queue for a while, so that a flood cannot occupy the loops.
    func verifyIfQuick(_ credential: PresentedCredential, now: UInt64) -> PresentedCredential.VerificationResult? {
        guard credential.isQuickToVerify, now >= self.queuesAllUntil.load(ordering: .relaxed) else { return nil }
        return self.verifyAndCache(credential, now: now)
    }

    /// Verifies a credential, or joins a verification of the same credential that is in progress.
    ///
    /// `now` is monotonic time in nanoseconds. `completion` is called on any thread, with nil if the queue is full
    /// or no thread can be started.
    func verify(
        _ credential: PresentedCredential,
        of client: IPAddress?,
        headBytes: Int,
        now: UInt64,
        completion: @escaping @Sendable (PresentedCredential.VerificationResult?) -> Void
    ) {
        enum Step { case complete(PresentedCredential.VerificationResult?), wait, verify }
        // A waiter holds a copy of its head, the credential from it, and its exchange.
        let waiter: Waiter = Waiter(bytes: 2 * headBytes + 2_048, completion: completion)
        let step = self.state.withLockedValue { state -> Step in
            if let result = self.cachedResult(of: credential, now: now) { return .complete(result) }
            let isNew: Bool = state.waiters[credential.cacheKey] == nil
            // A few clients could fill the room with repeated or large requests, so those get only half of it.
            let room: Int = state.maxWaitingBytes / (isNew && headBytes <= Self.largeHeadBytes ? 1 : 2)
            guard state.waitingBytes + waiter.bytes <= room else { return .complete(nil) }
            if isNew {
                guard state.pendingCount < Self.maxPendingVerifications,
                    state.verificationQueue.tryEnqueue(credential, for: client)
                else {
                    return .complete(nil)
                }
                state.pendingCount += 1
            }
            state.waiters[credential.cacheKey, default: []].append(waiter)
            state.waitingBytes += waiter.bytes
            return isNew ? .verify : .wait
        }
        switch step {
        case .complete(let result): completion(result)
        case .wait: break
        case .verify:
            // One task per queued credential. Each task takes the next one in the fair queue, not necessarily this one.
            if !Self.threads.submit({ self.verifyNext(now: now) }) { self.rejectNext() }
        }
    }

    private func rejectNext() {
        guard let credential = self.state.withLockedValue({ $0.verificationQueue.dequeue() }) else { return }
        self.complete(credential, with: nil)
    }

    private func verifyNext(now: UInt64) {
        guard let credential = self.state.withLockedValue({ $0.verificationQueue.dequeue() }) else { return }
        // Lower this thread's priority so that password hashing does not delay the event loops. On Linux the priority
        // is per thread.
        setpriority(CInt(PRIO_PROCESS.rawValue), 0, 10)
        self.complete(credential, with: self.verifyAndCache(credential, now: now))
    }

    private func verifyAndCache(_ credential: PresentedCredential, now: UInt64)
        -> PresentedCredential.VerificationResult
    {
        let (result, lifetime) = credential.verify()
        if credential.isQuickToVerify, result.rank == .rejected {
            self.queuesAllUntil.max(now &+ Self.queueingTimeAfterRejection, ordering: .relaxed)
        }
        if lifetime > 0 {
            self.results.insert(
                .init(value: result, bytes: result.byteCount, expiry: now &+ lifetime),
                for: credential.cacheKey,
                rank: result.rank
            )
        }
        return result
    }

    private func complete(_ credential: PresentedCredential, with result: PresentedCredential.VerificationResult?) {
        for waiter in self.takeWaiters(of: credential) { waiter.completion(result) }
        self.state.withLockedValue { $0.pendingCount -= 1 }
    }

    var hasPendingVerifications: Bool { self.state.withLockedValue { $0.pendingCount > 0 } }

    private func takeWaiters(of credential: PresentedCredential) -> [Waiter] {
        self.state.withLockedValue { state in
            let waiters: [Waiter] = state.waiters.removeValue(forKey: credential.cacheKey) ?? []
            state.waitingBytes -= waiters.reduce(0) { $0 + $1.bytes }
            return waiters
        }
    }

    // MARK: Files

    /// Loads a password or key file, blocking the thread, and watches it for changes while it is in use.
    func loadAuthFile<Content>(
        _ path: String,
        parse: @escaping @Sendable ([UInt8]) throws -> Content
    ) -> WatchedCredentialFile<Content> {
        let key: String = "\(Content.self) \(path)"
        if let known = self.state.withLockedValue({ $0.sharedFiles[key]?.file }) as? WatchedCredentialFile<Content> {
            return known
        }
        let file = WatchedCredentialFile(path, parse: parse)
        self.state.withLockedValue { state in
            state.files.append(WeakAuthFile(file: file))
            state.sharedFiles[key] = WeakAuthFile(file: file)
        }
        return file
    }

    /// Makes the routes that are compiled from now on read their files again.
    func forgetSharedFiles() { self.state.withLockedValue { $0.sharedFiles = [:] } }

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
