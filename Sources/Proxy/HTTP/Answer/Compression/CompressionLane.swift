import Encoders
import HTTPWire
import NIOCore

/// The compression of one event loop, limited in each iteration, so that all other connections are served in between.
///
/// Confined to its event loop.
final class CompressionLane {
    /// Bytes that are compressed in one iteration at the quickest level, which takes most of a millisecond.
    ///
    /// With fewer, the requests of the following answers go to backends one by one, and each wakes its backend.
    static let turnMax = 262_144
    /// The fewest bytes that are worth compressing in an iteration.
    private static let partMin = 4_096
    /// The most memory for encoders; beyond that answers are not compressed.
    private static let heldBytesMax = 64 << 20
    /// Encoders that are kept for further answers.
    private static let spareMax = 8

    private let eventLoop: any EventLoop
    /// What was compressed in this iteration, in bytes at the quickest level.
    private var spent = 0
    /// Bodies that go on in later iterations, in their order.
    private var waiting: [CompressedBody] = []
    private var isRoundDue = false
    private(set) var spares: [(kind: Kind, encoder: any BodyEncoder)] = []
    /// Memory of an encoder of each kind that was asked for.
    private var sizes: [Kind: Int] = [:]
    /// Memory of the encoders that answers have, or may take.
    private(set) var heldBytes = 0
    /// What encoders write into.
    var scratch = ByteBuffer()
    let stored = StoredBodies()

    /// What tells encoders apart.
    struct Kind: Hashable {
        let coding: ContentCoding
        let level: Int
        /// Whether it holds little memory; see ``BodyEncoder``.
        let isSmall: Bool

        /// How much more a byte costs than at the quickest level.
        var cost: Int { self.level < 3 && !self.isSmall ? 1 : self.level < 4 ? 4 : self.level < 7 ? 12 : 24 }

        /// The bytes that use up one iteration.
        var bytesInTurn: Int { CompressionLane.turnMax / self.cost }

        fileprivate func makeEncoder() -> (any BodyEncoder)? {
            self.coding.encoder(level: self.level, isSmall: self.isSmall)
        }
    }

    init(eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    // MARK: Encoders

    /// Counts an encoder for an answer until ``release(_:)``; false where there are too many.
    func reserve(_ kind: Kind) -> Bool {
        guard self.heldBytes < Self.heldBytesMax else { return false }
        if self.sizes[kind] == nil, let first = kind.makeEncoder() {
            self.sizes[kind] = first.heldBytes
            self.keep(first, kind)
        }
        guard let size = self.sizes[kind] else { return false }
        self.heldBytes += size
        return true
    }

    /// An answer will not keep an encoder from one iteration to the next any more.
    func release(_ kind: Kind) { self.heldBytes -= self.sizes[kind] ?? 0 }

    /// An encoder for an answer that has reserved one, or that gives it back in the same call.
    ///
    /// Answers take it only when their turn comes, so that those that wait share a few, which stay in the CPU's cache.
    func take(_ kind: Kind) -> any BodyEncoder {
        if let index = self.spares.lastIndex(where: { $0.kind == kind }) {
            return self.spares.remove(at: index).encoder
        }
        guard let encoder = kind.makeEncoder() else { preconditionFailure("there is no memory for an encoder") }
        return encoder
    }

    /// An answer is compressed or has ended, and another may have its encoder.
    func giveBack(_ encoder: any BodyEncoder, _ kind: Kind) {
        if encoder.begin() { self.keep(encoder, kind) }
    }

    private func keep(_ encoder: any BodyEncoder, _ kind: Kind) {
        if self.spares.count == Self.spareMax { self.spares.removeFirst() }
        self.spares.append((kind, encoder))
    }

    // MARK: Iterations

    /// Bytes that may still be compressed in this iteration; 0 where that is not worth while.
    func room(for kind: Kind) -> Int {
        let room = (Self.turnMax - self.spent) / kind.cost
        return room < min(Self.partMin, kind.bytesInTurn) ? 0 : room
    }

    /// Takes note of what was compressed.
    func spend(_ bytes: Int, by kind: Kind) {
        self.spent += bytes * kind.cost
        self.expectRound()
    }

    /// Lets a body go on in a later iteration.
    func enqueue(_ body: CompressedBody) {
        guard !body.isQueued else { return }
        body.isQueued = true
        self.waiting.append(body)
        self.expectRound()
    }

    private func expectRound() {
        guard !self.isRoundDue else { return }
        self.isRoundDue = true
        // Scheduled tasks, even those that are due at once, run once in an iteration, after the sockets were served.
        _ = self.eventLoop.assumeIsolated().scheduleTask(in: .zero) { self.beginRound() }
    }

    private func beginRound() {
        self.isRoundDue = false
        self.spent = 0
        let bodies = self.waiting
        self.waiting = []
        var written: [CompressedBody] = []
        for (index, body) in bodies.enumerated() {
            guard self.spent < Self.turnMax else {
                // These bodies go first: they have waited longer than those that were added meanwhile.
                self.waiting.insert(contentsOf: bodies[index...], at: 0)
                break
            }
            body.isQueued = false
            if body.resume() { written.append(body) }
        }
        // With a compression between two sends, a receiver would go to sleep and have to be woken for each.
        for body in written { body.send() }
        if !self.waiting.isEmpty { self.expectRound() }
    }
}
