import Encoders
import HTTPWire
import NIOCore

/// The compression of one event loop, limited in each iteration, so that all other connections are served in between.
///
/// Confined to its event loop.
final class CompressionLane {
    /// Bytes that are compressed in one iteration at the quickest level, which takes about a millisecond.
    static let turnMax = 65_536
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
    private var spares: [(kind: Kind, encoder: any BodyEncoder)] = []
    /// Memory of all encoders, the spare ones too.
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
        var cost: Int { self.level < 4 ? 1 : self.level < 7 ? 3 : 6 }
    }

    init(eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    // MARK: Encoders

    /// An encoder for an answer; nil where there are too many.
    func take(_ kind: Kind) -> (any BodyEncoder)? {
        if let index = self.spares.lastIndex(where: { $0.kind == kind }) {
            return self.spares.remove(at: index).encoder
        }
        guard self.heldBytes < Self.heldBytesMax else { return nil }
        let encoder = kind.coding.encoder(level: kind.level, isSmall: kind.isSmall)
        self.heldBytes += encoder?.heldBytes ?? 0
        return encoder
    }

    /// An answer is over, and another may have its encoder.
    func giveBack(_ encoder: any BodyEncoder, _ kind: Kind) {
        guard self.spares.count < Self.spareMax, encoder.begin() else {
            self.heldBytes -= encoder.heldBytes
            return
        }
        self.spares.append((kind, encoder))
    }

    // MARK: Iterations

    /// Bytes that may still be compressed in this iteration; 0 where that is not worth while.
    func room(for kind: Kind) -> Int {
        let room = (Self.turnMax - self.spent) / kind.cost
        return room < min(Self.partMin, Self.turnMax / kind.cost) ? 0 : room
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
        for (index, body) in bodies.enumerated() {
            guard self.spent < Self.turnMax else {
                // These bodies go first: they have waited longer than those that were added meanwhile.
                self.waiting.insert(contentsOf: bodies[index...], at: 0)
                break
            }
            body.isQueued = false
            body.goOn()
        }
        if !self.waiting.isEmpty { self.expectRound() }
    }
}
