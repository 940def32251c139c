import Cryptography

/// The latest epoch, replay windows and derived keys of each authenticated sender.
///
/// Only an authentic packet adds a sender, so the table cannot be filled without a key. When it is full, the least
/// recently seen sender is evicted. Replays of its old packets are then accepted again, as after a restart of this
/// node.
struct ReplayProtectionTable: Sendable {
    /// The state for one sender's latest epoch.
    struct SenderState: Sendable {
        let epoch: UInt64
        /// The anti-replay window for each message kind.
        ///
        /// Responses need none, because each authenticates only against its own request.
        private var replayWindows: [SealedMessageKind: ReplayWindow] = [:]
        /// The sender's derived encryption keys, one for each cluster key that it has used.
        var derivedKeys: [ClusterKeyID: SymmetricKey] = [:]
        /// A logical timestamp of the sender's last accepted payload, used for LRU eviction.
        fileprivate var lastUse: UInt64 = 0

        init(epoch: UInt64) {
            self.epoch = epoch
        }

        /// Whether a packet is not a replay: its counter is unseen and, if `now` is given, it did not arrive long after newer ones.
        func isFresh(_ kind: SealedMessageKind, _ counter: UInt64, now: Duration?) -> Bool {
            guard let window = replayWindows[kind] else { return true }
            return window.isFresh(counter)
                && !(now.map { window.arrivedTooLateToBeReordered(counter, now: $0) } ?? false)
        }

        fileprivate mutating func markSeen(_ kind: SealedMessageKind, _ counter: UInt64, now: Duration?) {
            guard kind != .response else { return }
            replayWindows[kind, default: ReplayWindow()].markSeen(counter, now: now)
        }
    }

    private let maxSenders: Int
    private var statesByNodeName: [String: SenderState] = [:]
    private var lruClock: UInt64 = 0

    /// Creates a table for up to `maxSenders` senders.
    init(maxSize: Int) {
        self.maxSenders = max(1, maxSize)
    }

    /// The number of senders whose replay state is tracked.
    var count: Int { statesByNodeName.count }

    subscript(_ name: String) -> SenderState? { statesByNodeName[name] }

    /// Records an authenticated packet for replay detection; it must come from the sender's latest known process or a
    /// newer one.
    mutating func markSeen(_ header: SealedMessageHeader, key: SymmetricKey, now: Duration?) {
        lruClock &+= 1
        let name = header.sender.name
        if statesByNodeName[name] == nil { evictIfFull() }
        if statesByNodeName[name]?.epoch != header.sender.epoch {
            statesByNodeName[name] = SenderState(epoch: header.sender.epoch)
        }
        statesByNodeName[name]?.lastUse = lruClock
        statesByNodeName[name]?.markSeen(header.kind, header.nonceCounter, now: now)
        if statesByNodeName[name]?.derivedKeys[header.keyID] == nil {
            statesByNodeName[name]?.derivedKeys[header.keyID] = key
        }
    }

    /// Discards the per-sender derived keys after the cluster keys change, keeping the replay protection state.
    mutating func clearDerivedKeys() {
        for name in Array(statesByNodeName.keys) { statesByNodeName[name]?.derivedKeys = [:] }
    }

    private mutating func evictIfFull() {
        guard statesByNodeName.count >= maxSenders,
            let silent = statesByNodeName.min(by: { $0.value.lastUse < $1.value.lastUse })
        else {
            return
        }
        statesByNodeName[silent.key] = nil
    }
}
