import Cryptography

/// The latest epoch, replay windows and derived keys of each authenticated sender.
///
/// Only an authentic packet adds a sender, so the table cannot be filled without a key. When it is full, the least
/// recently seen sender is evicted. Replays of its old packets are then accepted again, as after a restart of this
/// node.
struct SenderTable: Sendable {
    /// The state for one sender's latest epoch.
    struct SenderState: Sendable {
        let epoch: UInt64
        /// Counters seen, by kind; responses are bound to their request and need none.
        private var windows: [SealKind: ReplayWindow] = [:]
        /// Derived keys, one for each key of the ring that the sender used.
        var keys: [KeyID: SymmetricKey] = [:]
        /// The table's count of accepted payloads when this sender was last seen.
        fileprivate var heard: UInt64 = 0

        init(epoch: UInt64) {
            self.epoch = epoch
        }

        /// Whether a counter is new and, if `now` is given, not implausibly late.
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
    private var lives: [String: SenderState] = [:]
    private var marks: UInt64 = 0

    /// Creates a table for up to `sizeMax` senders.
    init(sizeMax: Int) {
        self.sizeMax = max(1, sizeMax)
    }

    /// How many senders are remembered.
    var count: Int { lives.count }

    subscript(_ name: String) -> SenderState? { lives[name] }

    /// Records an authentic payload from the sender's latest known epoch or a later one.
    mutating func mark(_ header: SealHeader, key: SymmetricKey, now: Duration?) {
        marks &+= 1
        let name = header.sender.name
        if lives[name] == nil { makeRoom() }
        if lives[name]?.epoch != header.sender.epoch { lives[name] = SenderState(epoch: header.sender.epoch) }
        lives[name]?.heard = marks
        lives[name]?.mark(header.kind, header.counter, now: now)
        if lives[name]?.keys[header.key] == nil { lives[name]?.keys[header.key] = key }
    }

    /// Discards derived keys after the ring changes, keeping the replay windows.
    mutating func forgetKeys() {
        for name in Array(lives.keys) { lives[name]?.keys = [:] }
    }

    private mutating func makeRoom() {
        guard lives.count >= sizeMax, let silent = lives.min(by: { $0.value.heard < $1.value.heard }) else { return }
        lives[silent.key] = nil
    }
}
