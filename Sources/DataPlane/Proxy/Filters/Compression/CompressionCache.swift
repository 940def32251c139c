import Backends
import HTTPWire
import NIOCore

/// A per-event-loop cache of compressed output for bodies that repeat.
///
/// The key only selects a candidate. Cached output is used only if the response is byte-for-byte identical. Confined to
/// its event loop.
final class CompressionCache {
    static let maxBodySize = 1 << 20
    /// The maximum total bytes in the compression cache, counting both the uncompressed and the compressed bodies.
    static let maxCachedBytes = 8 << 20
    /// The maximum number of cached bodies, and separately of cache keys that have been seen only once.
    private static let maxEntryCount = 1_024
    /// The maximum number of response bodies that are being copied into the compression cache at once.
    private static let maxConcurrentCacheFills = 4

    final class Body {
        var uncompressed = ByteBuffer()
        /// The compressed body, without chunked framing.
        var compressed = ByteBuffer()
        fileprivate var lastAccessOrder = 0

        fileprivate var cachedBytes: Int { self.uncompressed.capacity + self.compressed.capacity }
    }

    private var bodiesByCacheKey: [Int: Body] = [:]
    /// The cache keys of responses that have occurred once.
    ///
    /// Most responses never repeat, so a body is cached only on its second occurrence.
    private var cacheKeysSeenOnce: Set<Int> = []
    private var cacheKeysBeingFilled: Set<Int> = []
    private var accessCounter = 0
    private(set) var cachedBytes: Int = 0 { didSet { self.budget.add(self.cachedBytes - oldValue) } }
    /// The cached bodies of all event loops, which are ``OptionalMemory``.
    var budget: BufferBudget = BufferBudget()

    /// Returns a response's cache key, or nil if it has neither `ETag` nor `Last-Modified`.
    ///
    /// The key includes the pool name. Otherwise one pool's backend could use response timing to guess the content of
    /// another pool's cached bodies.
    static func cacheKey(
        responseHead: UnsafeRawBufferPointer,
        poolName: String?,
        encoderKind: CompressionScheduler.EncoderKind
    ) -> Int? {
        guard
            let version = HeaderLines.joinedValues(of: "etag", in: responseHead)
                ?? HeaderLines.joinedValues(of: "last-modified", in: responseHead)
        else { return nil }
        var hasher = Hasher()
        hasher.combine(poolName)
        hasher.combine(encoderKind)
        version.withUnsafeBytes { hasher.combine(bytes: $0) }
        HeaderLines.joinedValues(of: "content-length", in: responseHead)?.withUnsafeBytes { hasher.combine(bytes: $0) }
        return hasher.finalize()
    }

    /// Returns the cached body and marks it as recently used.
    func cachedBody(forKey key: Int) -> Body? {
        guard let body = self.bodiesByCacheKey[key] else { return nil }
        self.accessCounter += 1
        body.lastAccessOrder = self.accessCounter
        return body
    }

    func remove(_ key: Int) { self.cachedBytes -= self.bodiesByCacheKey.removeValue(forKey: key)?.cachedBytes ?? 0 }

    /// Returns whether to cache this response's compressed body.
    ///
    /// If true, the caller must call ``endCacheFill(forKey:storing:)``.
    func tryBeginCacheFill(forKey key: Int) -> Bool {
        if self.cacheKeysSeenOnce.count >= Self.maxEntryCount {
            self.cacheKeysSeenOnce.removeAll(keepingCapacity: true)
        }
        guard !self.cacheKeysSeenOnce.insert(key).inserted,
            self.cacheKeysBeingFilled.count < Self.maxConcurrentCacheFills,
            self.cachedBytes + self.budget.unusedGrant > 0
        else {
            return false
        }
        self.cacheKeysSeenOnce.remove(key)
        return self.cacheKeysBeingFilled.insert(key).inserted
    }

    /// Caches a compressed body, evicting the least recently used.
    ///
    /// Pass nil if the body was incomplete or too large.
    func endCacheFill(forKey key: Int, storing body: Body?) {
        self.cacheKeysBeingFilled.remove(key)
        guard let body else { return }
        self.remove(key)
        guard self.makeRoom(for: body.cachedBytes) else { return }
        self.bodiesByCacheKey[key] = body
        self.cachedBytes += body.cachedBytes
        _ = self.cachedBody(forKey: key)
    }

    /// Evicts bodies until the caches of all event loops fit the node's memory, or this one is empty.
    func reclaim() { _ = self.makeRoom(for: 0) }

    /// Evicts the least recently used bodies, and returns whether one of this size then fits.
    private func makeRoom(for bytes: Int) -> Bool {
        while bytes > min(Self.maxCachedBytes - self.cachedBytes, self.budget.unusedGrant)
            || self.bodiesByCacheKey.count >= Self.maxEntryCount
        {
            let oldest = self.bodiesByCacheKey.min { $0.value.lastAccessOrder < $1.value.lastAccessOrder }
            guard let oldest else { return false }
            self.remove(oldest.key)
        }
        return true
    }
}

/// Compares a streaming response with a cached body, or records it for the cache.
struct CompressionCacheBodyMatcher {
    private enum State {
        /// The first `count` bytes match the cached body.
        case comparing(CompressionCache.Body, count: Int)
        case recording(CompressionCache.Body)
        case finished
    }

    private let cache: CompressionCache
    private let cacheKey: Int
    private var state: State

    /// Starts comparing a response with the body cached for `cacheKey`, or else recording it.
    ///
    /// Returns nil if there is no cached body and the response should not be cached.
    init?(cacheKey: Int, in store: CompressionCache) {
        (self.cacheKey, self.cache) = (cacheKey, store)
        if let body = store.cachedBody(forKey: cacheKey) {
            self.state = .comparing(body, count: 0)
        } else {
            guard store.tryBeginCacheFill(forKey: cacheKey) else { return nil }
            self.state = .recording(CompressionCache.Body())
        }
    }

    /// Compares or records the next body chunk, appending any bytes that need compression to `pendingInput`.
    mutating func compareOrCache(_ chunk: ByteBuffer, pendingInput: inout [ByteBuffer]) {
        switch self.state {
        case .comparing(let body, let count):
            guard body.uncompressed.getSlice(at: count, length: chunk.readableBytes) != chunk else {
                self.state = .comparing(body, count: count + chunk.readableBytes)
                return
            }
            self.handleMismatch(pendingInput: &pendingInput)
        case .recording(let body):
            if body.uncompressed.readableBytes + chunk.readableBytes > CompressionCache.maxBodySize {
                self.endCacheFill(isBodyComplete: false)
            } else {
                body.uncompressed.writeImmutableBuffer(chunk)
            }
        case .finished: break
        }
        pendingInput.append(chunk)
    }

    /// Returns the cached output if the complete body matched; otherwise appends the withheld bytes to `pendingInput`.
    mutating func cachedOutputIfBodyMatches(pendingInput: inout [ByteBuffer]) -> ByteBuffer? {
        if case .comparing(let body, let count) = self.state, count == body.uncompressed.readableBytes {
            return body.compressed
        }
        self.handleMismatch(pendingInput: &pendingInput)
        return nil
    }

    /// Whether received body bytes are held back from the encoder because they match the cached body so far.
    var isWithholdingInput: Bool { if case .comparing(_, let count) = self.state { count > 0 } else { false } }

    /// Stops comparing the response with the cached body, which stays cached, and appends the withheld bytes to
    /// `pendingInput`.
    mutating func stopComparing(pendingInput: inout [ByteBuffer]) {
        guard case .comparing(let body, let count) = self.state else { return }
        if count > 0, let same = body.uncompressed.getSlice(at: 0, length: count) { pendingInput.append(same) }
        self.state = .finished
    }

    private mutating func handleMismatch(pendingInput: inout [ByteBuffer]) {
        guard case .comparing = self.state else { return }
        self.cache.remove(self.cacheKey)
        self.stopComparing(pendingInput: &pendingInput)
    }

    /// Appends compressed output to the cache entry that is being recorded, if any.
    func appendToCacheFill(compressedChunk: ByteBuffer) {
        if case .recording(let body) = self.state { body.compressed.writeImmutableBuffer(compressedChunk) }
    }

    /// Ends the recording, and caches the body if the encoder completed it.
    mutating func endCacheFill(isBodyComplete: Bool) {
        if case .recording(let body) = self.state {
            self.cache.endCacheFill(forKey: self.cacheKey, storing: isBodyComplete ? body : nil)
        }
        self.state = .finished
    }
}
