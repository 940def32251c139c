import Base

/// Delivers purges to all members, as described in `docs/development/purging.md`.
///
/// A node pushes its own purges to each member, and periodically pulls everyone's from the next member. The caller must
/// apply an ``Effect`` to the cache before it sends the response or uses the state machine again.
package struct PurgeStateMachine: Sendable {
    package struct Limits: Sendable {
        var keysInLog: Int = 65_536
        var keysPerMessage: Int = 4_096
        /// Must exceed the size of a cluster.
        var senders: Int = 4_096

        package init() {}
    }

    package struct Member: Sendable, Equatable {
        let name: String
        let epoch: UInt64
        let isLive: Bool
        /// False if the member has left.
        let mayCache: Bool

        package init(name: String, epoch: UInt64, isLive: Bool, mayCache: Bool) {
            (self.name, self.epoch, self.isLive, self.mayCache) = (name, epoch, isLive, mayCache)
        }
    }

    /// The changes to the local cache that a message requires.
    package struct Effect: Sendable {
        package var keys: [PurgeKey] = []
        /// Whether the cache must be emptied, because the node may have missed a purge.
        package var resetsCache: Bool = false
    }

    private struct Peer {
        var member: Member
        /// How many of this node's purges the member has applied.
        var confirmed: UInt64 = 0
        var needsPull: Bool = false
        var callStartedAt: Duration?
        var nextCallAt: Duration = .zero
        /// The members in its last response to a push.
        var reportedMembers: [PurgeMessage.Identity] = []

        var isCallable: Bool { self.member.isLive && self.member.mayCache }
    }

    private static let pullInterval: Duration = .seconds(5)
    private static let retryInterval: Duration = .seconds(1)

    private let limits: Limits
    private(set) var log: PurgeLog
    private var localName: String = ""
    private var members: [Member] = []
    private var memberDigest: UInt64 = 0
    private var peers: [String: Peer] = [:]
    private var nextPullAt: Duration = .zero
    private var lastPulled: String?

    /// Creates the state of a new process, which the random number `sender` identifies.
    package init(sender: UInt64, limits: Limits = Limits()) {
        (self.log, self.limits) = (PurgeLog(localSender: sender, capacity: limits.keysInLog), limits)
    }

    /// Sets all known members, including this node, sorted by name.
    package mutating func setMembers(_ members: [Member], localName: String) {
        guard members != self.members || localName != self.localName else { return }
        let previous = exchange(&self.peers, with: [:])
        (self.members, self.localName) = (members, localName)
        self.memberDigest = members.filter(\.isLive).reduce(0) {
            $0 ^ HashMixer.combine(HashMixer.hash($1.name), $1.epoch)
        }
        for member in members where member.name != localName {
            // Confirmations outlast a member's restart, which empties its cache.
            var peer = previous[member.name] ?? Peer(member: member)
            peer.member = member
            if !peer.isCallable { peer.reportedMembers = [] }
            if peer.isCallable, previous[member.name]?.isCallable != true { self.nextPullAt = .zero }
            self.peers[member.name] = peer
        }
    }

    // MARK: Local purges

    /// The number of purges that began at this node.
    package var localCount: UInt64 { self.log.count(of: self.log.localSender) }

    /// Queues purges that this node has applied.
    package mutating func publish(_ keys: [PurgeKey]) { self.log.append(keys, from: self.log.localSender) }

    /// Returns the sorted names of the members that may not have applied this node's first `count` purges.
    ///
    /// They include members that have joined so recently that only others know them.
    package func unconfirmedMembers(count: UInt64) -> [String] {
        var names: Set<String> = []
        for (name, peer) in self.peers {
            if peer.member.mayCache, peer.confirmed < count { names.insert(name) }
            for other in peer.reportedMembers where other.name != self.localName {
                let isUnknown = self.peers[other.name].map { $0.member.epoch < other.epoch && $0.confirmed < count }
                if isUnknown ?? true { names.insert(other.name) }
            }
        }
        return names.sorted()
    }

    // MARK: Calls

    /// Returns the requests that are due, each of which must end with ``finishCall(to:response:now:)``.
    package mutating func startCalls(now: Duration) -> [(member: String, request: PurgeMessage)] {
        let names = self.members.map(\.name).filter { self.peers[$0]?.isCallable == true }
        if now >= self.nextPullAt,
            let next = names.first(where: { $0 > self.lastPulled ?? self.localName }) ?? names.first
        {
            self.peers[next]?.needsPull = true
            (self.lastPulled, self.nextPullAt) = (next, now + Self.pullInterval)
        }
        return names.compactMap { name in
            guard let peer = self.peers[name], peer.callStartedAt == nil, now >= peer.nextCallAt else { return nil }
            let batch = self.log.batch(
                of: self.log.localSender,
                after: peer.confirmed,
                maxKeys: self.limits.keysPerMessage
            )
            guard batch != nil || peer.needsPull else { return nil }
            var request = PurgeMessage()
            (request.generation, request.memberDigest) = (self.log.generation, self.memberDigest)
            if let batch { request.batches = [batch] }
            if peer.needsPull { (request.isPull, request.positions) = (true, self.log.positions) }
            self.peers[name]?.needsPull = false
            self.peers[name]?.callStartedAt = now
            return (name, request)
        }
    }

    /// Handles a member's response, which is nil if the call failed.
    package mutating func finishCall(to name: String, response: PurgeMessage?, now: Duration) -> Effect {
        let effect = response.map { self.merge($0) } ?? Effect()
        guard var peer = self.peers[name] else { return effect }
        // Each batch takes a call per member, so larger clusters batch for longer.
        let batchInterval = min(.milliseconds(max(50, 4 * self.members.count(where: \.isLive))), Self.retryInterval)
        peer.nextCallAt = (peer.callStartedAt ?? now) + (response == nil ? Self.retryInterval : batchInterval)
        peer.callStartedAt = nil
        if let response {
            if let position = response.positions.first(where: { $0.sender == self.log.localSender }) {
                (peer.confirmed, peer.reportedMembers) = (min(position.count, self.localCount), response.members)
            }
            if response.batches.reduce(0, { $0 + $1.keys.count }) >= self.limits.keysPerMessage {
                peer.needsPull = true
            }
        }
        self.peers[name] = peer
        return effect
    }

    /// The earliest time of the next call to a member.
    package func nextCallTime(to name: String) -> Duration { self.peers[name]?.nextCallAt ?? .zero }

    package mutating func respond(to request: PurgeMessage) -> (response: PurgeMessage, effect: Effect) {
        let effect = self.merge(request)
        var response = PurgeMessage()
        response.generation = self.log.generation
        response.positions = request.batches.map { .init(sender: $0.sender, count: self.log.count(of: $0.sender)) }
        if request.isPull {
            response.batches = self.log.batches(after: request.positions, maxKeys: self.limits.keysPerMessage)
        }
        if !request.batches.isEmpty, request.memberDigest != self.memberDigest {
            response.members = self.members.filter { $0.isLive && $0.mayCache }.map {
                .init(name: $0.name, epoch: $0.epoch)
            }
        }
        return (response, effect)
    }

    private mutating func merge(_ message: PurgeMessage) -> Effect {
        var effect = Effect()
        if message.generation > self.log.generation { self.begin(generation: message.generation, &effect) }
        guard message.generation == self.log.generation else { return effect }
        for batch in message.batches where batch.sender != self.log.localSender {
            if batch.start > self.log.count(of: batch.sender) {
                // Otherwise the other node fills the gap when it learns this node's position.
                guard batch.isOldest else { continue }
                self.log.skip(to: batch.start, of: batch.sender)
                effect.resetsCache = true
            }
            let keys = batch.keys.dropFirst(Int(clamping: self.log.count(of: batch.sender) - batch.start))
            self.log.append(keys, from: batch.sender)
            effect.keys += keys
        }
        if self.log.senderCount > self.limits.senders { self.begin(generation: self.log.generation &+ 1, &effect) }
        return effect
    }

    /// Replaces the other senders' purges by one purge of everything, for the members that still lack them.
    private mutating func begin(generation: UInt64, _ effect: inout Effect) {
        guard self.log.begin(generation: generation) else { return }
        self.publish([.all])
        effect.resetsCache = true
    }
}
