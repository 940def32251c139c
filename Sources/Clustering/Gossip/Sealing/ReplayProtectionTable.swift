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
        /// The anti-replay windows; responses need none, because each authenticates only against its own request.
        private var (packets, requests): (ReplayWindow, ReplayWindow) = (ReplayWindow(), ReplayWindow())
        /// The sender's derived encryption key for the cluster key that it used last.
        var derivedKey: (id: ClusterKeyID, key: SymmetricKey)?
        /// A logical timestamp of the sender's last accepted payload, used for LRU eviction.
        fileprivate var lastUse: UInt64 = 0

        init(epoch: UInt64) {
            self.epoch = epoch
        }

        /// Whether a packet is not a replay: its counter is unseen and, if `now` is given, it did not arrive long after newer ones.
        func isFresh(_ kind: SealedMessageKind, _ counter: UInt64, now: Duration?) -> Bool {
            guard kind != .response else { return true }
            let window: ReplayWindow = kind == .packet ? packets : requests
            return window.isFresh(counter)
                && !(now.map { window.arrivedTooLateToBeReordered(counter, now: $0) } ?? false)
        }

        fileprivate mutating func markSeen(
            _ header: SealedMessageHeader,
            key: SymmetricKey,
            now: Duration?,
            lruClock: UInt64
        ) {
            if epoch != header.sender.epoch { self = SenderState(epoch: header.sender.epoch) }
            (lastUse, derivedKey) = (lruClock, (header.keyID, key))
            switch header.kind {
            case .packet: packets.markSeen(header.nonceCounter, now: now)
            case .request: requests.markSeen(header.nonceCounter, now: now)
            case .response: break
            }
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
        if statesByNodeName.count >= maxSenders, statesByNodeName[name] == nil { evictLeastRecentSender() }
        statesByNodeName[name, default: SenderState(epoch: header.sender.epoch)]
            .markSeen(header, key: key, now: now, lruClock: lruClock)
    }

    /// Discards the per-sender derived keys after the cluster keys change, keeping the replay protection state.
    mutating func clearDerivedKeys() {
        for name in Array(statesByNodeName.keys) { statesByNodeName[name]?.derivedKey = nil }
    }

    private mutating func evictLeastRecentSender() {
        guard let silent = statesByNodeName.min(by: { $0.value.lastUse < $1.value.lastUse }) else { return }
        statesByNodeName[silent.key] = nil
    }
}
