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
        /// The anti-replay window for each message kind.
        ///
        /// Responses are bound to their request and need none.
        private var replayWindows: [SealKind: ReplayWindow] = [:]
        /// Derived keys, one for each key of the ring that the sender used.
        var keys: [KeyID: SymmetricKey] = [:]
        /// A logical timestamp of the sender's last accepted payload, used for LRU eviction.
        fileprivate var lastUse: UInt64 = 0

        init(epoch: UInt64) {
            self.epoch = epoch
        }

        /// Whether a counter is new and, if `now` is given, not implausibly late.
        func isFresh(_ kind: SealKind, _ counter: UInt64, now: Duration?) -> Bool {
            guard let window = replayWindows[kind] else { return true }
            return window.isFresh(counter) && !(now.map { window.isLate(counter, now: $0) } ?? false)
        }

        fileprivate mutating func markSeen(_ kind: SealKind, _ counter: UInt64, now: Duration?) {
            guard kind != .response else { return }
            replayWindows[kind, default: ReplayWindow()].markSeen(counter, now: now)
        }
    }

    private let maxSize: Int
    private var states: [String: SenderState] = [:]
    private var useCount: UInt64 = 0

    /// Creates a table for up to `maxSize` senders.
    init(maxSize: Int) {
        self.maxSize = max(1, maxSize)
    }

    /// How many senders are remembered.
    var count: Int { states.count }

    subscript(_ name: String) -> SenderState? { states[name] }

    /// Records an authentic payload from the sender's latest known epoch or a later one.
    mutating func markSeen(_ header: SealHeader, key: SymmetricKey, now: Duration?) {
        useCount &+= 1
        let name = header.sender.name
        if states[name] == nil { evictIfFull() }
        if states[name]?.epoch != header.sender.epoch { states[name] = SenderState(epoch: header.sender.epoch) }
        states[name]?.lastUse = useCount
        states[name]?.markSeen(header.kind, header.counter, now: now)
        if states[name]?.keys[header.key] == nil { states[name]?.keys[header.key] = key }
    }

    /// Discards derived keys after the ring changes, keeping the replay windows.
    mutating func clearDerivedKeys() {
        for name in Array(states.keys) { states[name]?.keys = [:] }
    }

    private mutating func evictIfFull() {
        guard states.count >= maxSize, let silent = states.min(by: { $0.value.lastUse < $1.value.lastUse }) else {
            return
        }
        states[silent.key] = nil
    }
}
