import Cryptography

/// The senders that proved authentic, each with its latest life (the process with the latest epoch), the counters seen of it, and
/// its keys.
///
/// Only an authentic packet adds a sender, so nobody without a key can fill the table. When it is full, the sender that was
/// silent for longest is forgotten; copies of its old packets would then be accepted again, as after a restart of this node.
struct SenderTable: Sendable {
    /// One sender's latest life.
    struct Life: Sendable {
        let epoch: UInt64
        /// Counters seen, by kind; answers are bound to their request and need none.
        private var windows: [SealKind: ReplayWindow] = [:]
        /// Derived keys, one for each key of the ring that the sender used.
        var keys: [KeyID: SymmetricKey] = [:]
        /// When it was last heard, as the table's running number of accepted payloads.
        fileprivate var heard: UInt64 = 0

        init(epoch: UInt64) {
            self.epoch = epoch
        }

        /// Whether a counter was not seen before; with a time, also whether it is not much too late.
        func isFresh(_ kind: SealKind, _ counter: UInt64, now: Duration?) -> Bool {
            guard let window = windows[kind] else { return true }
            return window.isFresh(counter) && !(now.map { window.isLate(counter, now: $0) } ?? false)
        }

        fileprivate mutating func mark(_ kind: SealKind, _ counter: UInt64, now: Duration?) {
            guard kind != .answer else { return }
            windows[kind, default: ReplayWindow()].mark(counter, now: now)
        }
    }

    private let sizeMax: Int
    private var lives: [String: Life] = [:]
    private var marks: UInt64 = 0

    /// An empty table.
    ///
    /// - Parameter sizeMax: Senders at most, at least 1.
    init(sizeMax: Int) {
        self.sizeMax = max(1, sizeMax)
    }

    /// How many senders are remembered.
    var count: Int { lives.count }

    subscript(_ name: String) -> Life? { lives[name] }

    /// Takes in an authentic payload of the latest life of its sender, or of a later one.
    mutating func mark(_ header: SealHeader, key: SymmetricKey, now: Duration?) {
        marks &+= 1
        let name = header.sender.name
        if lives[name] == nil { makeRoom() }
        if lives[name]?.epoch != header.sender.epoch { lives[name] = Life(epoch: header.sender.epoch) }
        lives[name]?.heard = marks
        lives[name]?.mark(header.kind, header.counter, now: now)
        if lives[name]?.keys[header.key] == nil { lives[name]?.keys[header.key] = key }
    }

    /// Forgets derived keys, since the ring is another one; counters stay.
    mutating func forgetKeys() {
        for name in Array(lives.keys) { lives[name]?.keys = [:] }
    }

    private mutating func makeRoom() {
        guard lives.count >= sizeMax, let silent = lives.min(by: { $0.value.heard < $1.value.heard }) else { return }
        lives[silent.key] = nil
    }
}
