import HTTPWire
import NIOCore

/// The bodies that one event loop has compressed more than once, each with the result.
///
/// A key only says which body to compare an answer with. The result serves no answer but one that has the same bytes.
/// Confined to its event loop.
final class StoredBodies {
    /// The longest body that is stored.
    static let bodySizeMax = 1 << 20
    /// Bytes of all bodies and results.
    static let heldBytesMax = 8 << 20
    /// The most bodies, and the most keys that are remembered as having come once.
    private static let countMax = 1_024
    /// Bodies that are copied at a time in order to be stored.
    private static let recordingsMax = 4

    final class Body {
        var plain = ByteBuffer()
        /// Without the framing of chunks.
        var encoded = ByteBuffer()
        fileprivate var lastUse = 0

        fileprivate var heldBytes: Int { self.plain.capacity + self.encoded.capacity }
    }

    private var bodies: [Int: Body] = [:]
    /// Most answers never come again, so only the second one with a key is copied.
    private var seen: Set<Int> = []
    private var recordings: Set<Int> = []
    private var uses = 0
    private(set) var heldBytes = 0

    /// The key of an answer; nil where its head does not say that it may come again.
    ///
    /// `pool`: Its name. The time of an answer shows whether it begins like a stored one, which other pools must not find out.
    static func key(of head: UnsafeRawBufferPointer, from pool: String?, kind: CompressionLane.Kind) -> Int? {
        guard let version = FieldLines.list(of: "etag", in: head) ?? FieldLines.list(of: "last-modified", in: head)
        else { return nil }
        var hasher = Hasher()
        hasher.combine(pool)
        hasher.combine(kind)
        version.withUnsafeBytes { hasher.combine(bytes: $0) }
        FieldLines.list(of: "content-length", in: head)?.withUnsafeBytes { hasher.combine(bytes: $0) }
        return hasher.finalize()
    }

    /// The stored body, which counts as used now.
    func body(at key: Int) -> Body? {
        guard let body = self.bodies[key] else { return nil }
        self.uses += 1
        body.lastUse = self.uses
        return body
    }

    /// An answer had other bytes than the stored body.
    func forget(_ key: Int) { self.heldBytes -= self.bodies.removeValue(forKey: key)?.heldBytes ?? 0 }

    /// Whether an answer is to be copied; ``endRecording(of:as:)`` has to follow then.
    func beginRecording(of key: Int) -> Bool {
        if self.seen.count >= Self.countMax { self.seen.removeAll(keepingCapacity: true) }
        guard !self.seen.insert(key).inserted, self.recordings.count < Self.recordingsMax else { return false }
        self.seen.remove(key)
        return self.recordings.insert(key).inserted
    }

    /// Stores a body in the place of those that were used longest ago; nil for one that is incomplete or too long.
    func endRecording(of key: Int, as body: Body?) {
        self.recordings.remove(key)
        guard let body else { return }
        self.forget(key)
        while self.heldBytes + body.heldBytes > Self.heldBytesMax || self.bodies.count >= Self.countMax,
            let oldest = self.bodies.min(by: { $0.value.lastUse < $1.value.lastUse })
        {
            self.forget(oldest.key)
        }
        self.bodies[key] = body
        self.heldBytes += body.heldBytes
        _ = self.body(at: key)
    }
}

/// Compares one answer with a stored body, or copies it in order to store it.
struct RepeatedBody {
    private enum State {
        /// So many bytes have come, and all were the same as the stored ones.
        case comparing(StoredBodies.Body, count: Int)
        case recording(StoredBodies.Body)
        case over
    }

    private let store: StoredBodies
    private let key: Int
    private var state: State

    /// Nil where there is nothing to compare with, and nothing to store.
    init?(key: Int, in store: StoredBodies) {
        (self.key, self.store) = (key, store)
        if let body = store.body(at: key) {
            self.state = .comparing(body, count: 0)
        } else {
            guard store.beginRecording(of: key) else { return nil }
            self.state = .recording(StoredBodies.Body())
        }
    }

    /// Takes the next piece; what has to be compressed after all is added to `waiting`.
    mutating func add(_ piece: ByteBuffer, waiting: inout [ByteBuffer]) {
        switch self.state {
        case .comparing(let body, let count):
            guard body.plain.getSlice(at: count, length: piece.readableBytes) != piece else {
                self.state = .comparing(body, count: count + piece.readableBytes)
                return
            }
            self.stopComparing(waiting: &waiting)
        case .recording(let body):
            if body.plain.readableBytes + piece.readableBytes > StoredBodies.bodySizeMax {
                self.end(isWhole: false)
            } else {
                body.plain.writeImmutableBuffer(piece)
            }
        case .over: break
        }
        waiting.append(piece)
    }

    /// The answer is complete: returns the stored result if that is for its bytes, and else adds them to `waiting`.
    mutating func result(waiting: inout [ByteBuffer]) -> ByteBuffer? {
        if case .comparing(let body, let count) = self.state, count == body.plain.readableBytes { return body.encoded }
        self.stopComparing(waiting: &waiting)
        return nil
    }

    private mutating func stopComparing(waiting: inout [ByteBuffer]) {
        guard case .comparing(let body, let count) = self.state else { return }
        if count > 0, let same = body.plain.getSlice(at: 0, length: count) { waiting.append(same) }
        self.store.forget(self.key)
        self.state = .over
    }

    /// Takes what the encoder has made.
    func note(encoded: ByteBuffer) {
        if case .recording(let body) = self.state { body.encoded.writeImmutableBuffer(encoded) }
    }

    /// Nothing more comes; `isWhole`: Whether the encoder has ended the body.
    mutating func end(isWhole: Bool) {
        if case .recording(let body) = self.state { self.store.endRecording(of: self.key, as: isWhole ? body : nil) }
        self.state = .over
    }
}
