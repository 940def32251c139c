import Backends
import Encoders
import HTTPWire
import NIOCore

/// Limits the compression work per event loop iteration, so that other connections are not starved.
///
/// Confined to its event loop.
final class CompressionScheduler {
    /// The maximum bytes compressed per event loop iteration at the fastest level, which is almost a millisecond of work.
    ///
    /// A smaller budget would complete responses one at a time, so the clients' next requests would each wake a backend
    /// separately.
    static let maxBytesPerEventLoopIteration = 262_144
    /// The minimum number of bytes worth compressing in one event loop iteration.
    private static let minChunkSize = 4_096
    /// The maximum bytes of encoder memory per event loop, beyond which responses are sent uncompressed.
    private static let maxEncoderMemory = 64 << 20
    private static let maxIdleEncoders = 8

    private let eventLoop: any EventLoop
    /// The compression work done in this event loop iteration, in equivalent bytes at the fastest compression level.
    private var budgetBytesSpentThisIteration = 0
    /// The response bodies that wait to be compressed in later event loop iterations, oldest first.
    private var queuedBodies: [CompressingBodyFilter] = []
    private var isCompressionScheduled = false
    private(set) var idleEncoders: [(kind: EncoderKind, encoder: any BodyEncoder)] = []
    /// The memory in bytes that one encoder needs, for each encoder kind used so far.
    private var memoryBytesByEncoderKind: [EncoderKind: Int] = [:]
    /// The bytes of encoder memory reserved by responses that are being compressed.
    private(set) var reservedEncoderBytes = 0
    /// The same memory by pool name, which is nil for local responses.
    private var reservedBytesByPool: [String?: Int] = [:]
    /// The encoder memory of all event loops, which is ``OptionalMemory``.
    var nodeBudget: BufferBudget = BufferBudget()
    /// The output buffer shared by all encoders.
    var scratchBuffer = ByteBuffer()
    let cache = CompressionCache()

    /// The settings that must match for an encoder to be reused.
    struct EncoderKind: Hashable {
        let coding: ContentCoding
        let level: Int
        /// Whether the encoder uses a small window to save memory, as suits many long-lived event streams.
        let isLowMemory: Bool

        /// The CPU cost per byte, relative to the fastest compression level.
        var relativeCPUCost: Int {
            self.level < 3 && !self.isLowMemory ? 1 : self.level < 4 ? 4 : self.level < 7 ? 12 : 24
        }

        var bytesPerIteration: Int { CompressionScheduler.maxBytesPerEventLoopIteration / self.relativeCPUCost }

        fileprivate func makeEncoder() -> (any BodyEncoder)? {
            self.coding.makeEncoder(level: self.level, usesLowMemory: self.isLowMemory)
        }
    }

    init(eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    // MARK: Encoders

    /// Reserves memory for an encoder until ``releaseEncoderMemory(_:pool:)``.
    ///
    /// Returns false if the pool has used its share of the memory.
    func reserveEncoderMemory(_ kind: EncoderKind, pool: String?) -> Bool {
        let held: Int = self.reservedBytesByPool[pool] ?? 0
        let free: Int = min(Self.maxEncoderMemory - self.reservedEncoderBytes, self.nodeBudget.unusedGrant)
        guard BufferBudget.allowsGrowth(held: held, free: free) else { return false }
        if self.memoryBytesByEncoderKind[kind] == nil, let first = kind.makeEncoder() {
            self.memoryBytesByEncoderKind[kind] = first.memoryFootprintBytes
            self.addIdleEncoder(first, kind)
        }
        guard let size = self.memoryBytesByEncoderKind[kind] else { return false }
        self.reservedEncoderBytes += size
        self.nodeBudget.add(size, to: self.nodeBudget.unrouted)
        self.reservedBytesByPool[pool] = held + size
        return true
    }

    /// Releases the memory reserved for one encoder.
    func releaseEncoderMemory(_ kind: EncoderKind, pool: String?) {
        let size: Int = self.memoryBytesByEncoderKind[kind] ?? 0
        self.reservedEncoderBytes -= size
        self.nodeBudget.add(-size, to: self.nodeBudget.unrouted)
        if let held = self.reservedBytesByPool.removeValue(forKey: pool), held > size {
            self.reservedBytesByPool[pool] = held - size
        }
    }

    /// Returns a compression encoder.
    ///
    /// The caller must have reserved encoder memory, or must recycle the encoder immediately. Queued responses take one
    /// only when their turn comes, so they share a few encoders that stay in the CPU cache.
    func takeEncoder(_ kind: EncoderKind) -> any BodyEncoder {
        if let index = self.idleEncoders.lastIndex(where: { $0.kind == kind }) {
            return self.idleEncoders.remove(at: index).encoder
        }
        guard let encoder = kind.makeEncoder() else { preconditionFailure("out of memory allocating an encoder") }
        return encoder
    }

    /// Resets an encoder and keeps it for reuse.
    func recycle(_ encoder: any BodyEncoder, _ kind: EncoderKind) {
        if encoder.reset() { self.addIdleEncoder(encoder, kind) }
    }

    func removeIdleEncoders() { self.idleEncoders = [] }

    private func addIdleEncoder(_ encoder: any BodyEncoder, _ kind: EncoderKind) {
        if self.idleEncoders.count == Self.maxIdleEncoders { self.idleEncoders.removeFirst() }
        self.idleEncoders.append((kind, encoder))
    }

    // MARK: Iterations

    /// Returns how many bytes may still be compressed in this event loop iteration, or 0 if too few to be worthwhile.
    func bytesAllowedThisIteration(for kind: EncoderKind) -> Int {
        let remainingBudget =
            (Self.maxBytesPerEventLoopIteration - self.budgetBytesSpentThisIteration) / kind.relativeCPUCost
        return remainingBudget < min(Self.minChunkSize, kind.bytesPerIteration) ? 0 : remainingBudget
    }

    /// Counts bytes against the compression budget of the current event loop iteration.
    func chargeIterationBudget(_ bytes: Int, using kind: EncoderKind) {
        self.budgetBytesSpentThisIteration += bytes * kind.relativeCPUCost
        self.scheduleQueuedCompression()
    }

    /// Queues a response body for compression in a later event loop iteration.
    func enqueue(_ body: CompressingBodyFilter) {
        guard !body.isQueuedInScheduler else { return }
        body.isQueuedInScheduler = true
        self.queuedBodies.append(body)
        self.scheduleQueuedCompression()
    }

    private func scheduleQueuedCompression() {
        guard !self.isCompressionScheduled else { return }
        self.isCompressionScheduled = true
        // A task with zero delay runs once per event loop iteration, after socket I/O.
        _ = self.eventLoop.assumeIsolated().scheduleTask(in: .zero) { self.compressQueuedBodies() }
    }

    private func compressQueuedBodies() {
        self.isCompressionScheduled = false
        self.budgetBytesSpentThisIteration = 0
        let bodies = self.queuedBodies
        self.queuedBodies = []
        var written: [CompressingBodyFilter] = []
        for (index, body) in bodies.enumerated() {
            guard self.budgetBytesSpentThisIteration < Self.maxBytesPerEventLoopIteration else {
                // Requeue the unprocessed bodies at the front, ahead of those queued during this iteration.
                self.queuedBodies.insert(contentsOf: bodies[index...], at: 0)
                break
            }
            body.isQueuedInScheduler = false
            if body.compressMoreIfWritable() { written.append(body) }
        }
        // Send all compressed chunks together. Compressing between sends would cost the receiver a wakeup for each
        // chunk.
        for body in written { body.finishOrRequestMoreInput() }
        if !self.queuedBodies.isEmpty { self.scheduleQueuedCompression() }
    }
}
