import Gossip

/// One end of the link between a member and the coordinator, which delivers the latest record of each limit over UDP.
///
/// Changes are numbered and repeated until they are acknowledged. A newer record replaces an undelivered one, so a high
/// request rate puts more changes into each packet instead of sending more packets.
struct CoordinatorLink<Record: ConnectionLimitWireRecord> {
    enum Priority {
        /// The change does not trigger a packet, but is included in the next one that is sent.
        case low
        /// The change is sent once the packet rate limiter's token bucket is half full, leaving the other half for
        /// urgent changes.
        case normal
        case urgent
    }

    var peerClock: PeerClockEstimator
    var packetRateLimiter: SendBudget
    /// The microseconds by which packets and acknowledgments have been late, on average over about 10 s.
    ///
    /// It shows stalls of either end, as under a CPU quota.
    private(set) var lateness: Double
    private var lastReceivedAt: Microseconds?
    /// Whether all of the peer's connection limit records have been received at least once.
    private(set) var hasReceivedAllPeerRecords: Bool = false
    /// The changes that the peer has not acknowledged, oldest first, including any superseded by a later change to the
    /// same limit.
    private var unacknowledgedChanges: [ConnectionSlotMessage<Record>.Entry] = []
    private var latestVersionByLimitKey: [UInt64: Int] = [:]
    private var latestChangeVersion: Int = 0
    private var sentChangeVersion: Int = 0
    private var acknowledgedChangeVersion: Int = 0
    private var receivedChangeVersion: Int = 0
    /// The sequence number of a connection limit update that the peer has yet to acknowledge, and when the wait began.
    private var awaitedAcknowledgment: (version: Int, since: Microseconds)?
    /// When the first packet with changes was sent after the last acknowledgment.
    private var unacknowledgedSince: Microseconds?
    private var nextSendAt: Microseconds = 0
    private var retransmitAt: Microseconds = .max
    private var retransmitCount: Int = 0

    init(packetInterval: Microseconds, lateness: Double = 0, now: Microseconds) {
        self.lateness = lateness
        peerClock = PeerClockEstimator(now: now)
        packetRateLimiter = SendBudget(interval: packetInterval, burst: 32)
    }

    /// The time at which ``nextPacket(now:)`` will next return a packet, or `Int.max` if there is nothing to send.
    var nextPacketDeadline: Microseconds { max(min(nextSendAt, retransmitAt), packetRateLimiter.nextTokenAt) }

    /// Whether the peer has recently confirmed a packet, and no connection limit update has gone unacknowledged for too long.
    func isHealthy(now: Microseconds) -> Bool {
        now - min(peerClock.lastEchoedSendTime, awaitedAcknowledgment?.since ?? now)
            < LimitTiming.unreachableTimeout
    }

    /// Whether the peer is halfway to counting as unreachable.
    func isFaltering(now: Microseconds) -> Bool {
        now - peerClock.lastEchoedSendTime > LimitTiming.unreachableTimeout / 2
    }

    /// How long a request should wait before a slot is moved over this link for it, since the slot is idle on its way.
    var patience: Microseconds {
        max(10_000, 4 * max(peerClock.smoothedRoundTrip, Int(lateness), packetRateLimiter.tokenRefillInterval))
    }

    mutating func scheduleImmediateSend() { nextSendAt = 0 }

    mutating func send(_ record: Record, forLimit key: UInt64, priority: Priority) {
        latestChangeVersion += 1
        latestVersionByLimitKey[key] = latestChangeVersion
        unacknowledgedChanges.append(.init(version: latestChangeVersion, limitKey: key, record: record))
        if unacknowledgedChanges.count > 2 * latestVersionByLimitKey.count + 8 {
            unacknowledgedChanges.removeAll { [latestVersionByLimitKey] in
                latestVersionByLimitKey[$0.limitKey] != $0.version
            }
        }
        if priority != .low {
            nextSendAt = min(nextSendAt, priority == .urgent ? 0 : packetRateLimiter.bucketHalfFullAt)
        }
    }

    /// Processes a packet from the peer and returns the connection limit updates that were not received before.
    mutating func receive<Incoming>(_ message: ConnectionSlotMessage<Incoming>, now: Microseconds)
        -> [ConnectionSlotMessage<Incoming>
        .Entry]
    {
        let offset: Microseconds = peerClock.peerToLocalClockOffset
        if peerClock.observe(message, now: now) {
            updateLateness(sentAt: message.sentAtMicroseconds + offset, now: now)
        }
        acknowledge(min(message.acknowledgedClaimOrGrantSequence, latestChangeVersion), now: now)
        if !message.entries.isEmpty {
            nextSendAt = min(
                nextSendAt,
                max(now + LimitTiming.acknowledgmentDelay, packetRateLimiter.bucketHalfFullAt)
            )
        }
        guard message.prerequisiteClaimOrGrantSequence <= receivedChangeVersion else { return [] }
        let entries: [ConnectionSlotMessage<Incoming>.Entry] = message.entries.filter {
            $0.version > receivedChangeVersion
        }
        receivedChangeVersion = entries.last?.version ?? receivedChangeVersion
        if receivedChangeVersion >= message.senderLatestClaimOrGrantSequence { hasReceivedAllPeerRecords = true }
        return entries
    }

    /// Adds a packet's delay to ``lateness``, weighted by the time since the previous packet.
    ///
    /// Both are capped, so that a single long pause counts for little.
    private mutating func updateLateness(sentAt: Microseconds, now: Microseconds) {
        guard let previous = exchange(&lastReceivedAt, with: now) else { return }

        var dueAt: Microseconds = sentAt
        if let unacknowledgedSince {
            dueAt = min(dueAt, unacknowledgedSince + peerClock.roundTrip + LimitTiming.acknowledgmentDelay)
        }

        let delay: Microseconds = min(max(0, now - dueAt), 300_000)
        let weight: Microseconds = min(now - previous, 300_000)
        lateness += (Double(delay) - lateness) * Double(weight) / 10_000_000
    }

    private mutating func acknowledge(_ version: Int, now: Microseconds) {
        guard version > acknowledgedChangeVersion else { return }
        if retransmitCount > 0, sentChangeVersion < latestChangeVersion { nextSendAt = 0 }
        (acknowledgedChangeVersion, sentChangeVersion, retransmitCount) = (version, max(sentChangeVersion, version), 0)
        let count: Int = unacknowledgedChanges.firstIndex { $0.version > version } ?? unacknowledgedChanges.count
        for entry in unacknowledgedChanges[..<count] where latestVersionByLimitKey[entry.limitKey] == entry.version {
            latestVersionByLimitKey[entry.limitKey] = nil
        }
        unacknowledgedChanges.removeFirst(count)
        retransmitAt = version < sentChangeVersion ? now + retransmitTimeout : .max
        if let awaited = awaitedAcknowledgment, version >= awaited.version { awaitedAcknowledgment = nil }
        unacknowledgedSince = nil
    }

    private var retransmitTimeout: Microseconds {
        2 * peerClock.smoothedRoundTrip
            + (2 * LimitTiming.acknowledgmentDelay + packetRateLimiter.tokenRefillInterval)
            << min(retransmitCount / 2, 4)
    }

    /// Returns the next packet to send, if one is due and the packet rate limit allows it.
    mutating func nextPacket(now: Microseconds) -> ConnectionSlotMessage<Record>? {
        guard now >= nextPacketDeadline, packetRateLimiter.tryTakeToken(now: now) else { return nil }
        if now >= retransmitAt {
            (sentChangeVersion, retransmitCount, retransmitAt) = (acknowledgedChangeVersion, retransmitCount + 1, .max)
        }
        // Resend all unacknowledged changes if they fit in one packet, which recovers from packet loss without waiting
        // for a timeout.
        var message: ConnectionSlotMessage<Record> = makePacket(withChangesAfterVersion: acknowledgedChangeVersion)
        if sentChangeVersion > acknowledgedChangeVersion, message.entries.last?.version != latestChangeVersion {
            message = makePacket(withChangesAfterVersion: sentChangeVersion)
        }
        peerClock.addTimestamps(&message, now: now)
        if let last = message.entries.last {
            sentChangeVersion = last.version
            retransmitAt = min(retransmitAt, now + retransmitTimeout)
            awaitedAcknowledgment = awaitedAcknowledgment ?? (latestChangeVersion, now)
            unacknowledgedSince = unacknowledgedSince ?? now
        }
        // Send the remaining changes immediately, unless the peer has left three retransmissions unacknowledged.
        nextSendAt = sentChangeVersion < latestChangeVersion && retransmitCount < 3 ? 0 : .max
        return message
    }

    private func makePacket(withChangesAfterVersion baseVersion: Int) -> ConnectionSlotMessage<Record> {
        var message = ConnectionSlotMessage<Record>()
        (
            message.acknowledgedClaimOrGrantSequence, message.prerequisiteClaimOrGrantSequence,
            message.senderLatestClaimOrGrantSequence
        ) = (
            receivedChangeVersion, baseVersion, latestChangeVersion
        )
        var size: Int = 0
        for entry in unacknowledgedChanges
        where entry.version > baseVersion && latestVersionByLimitKey[entry.limitKey] == entry.version {
            size += entry.encodedSize
            guard size <= DataPlanePeerMessage.maxEntryBytesPerPacket else { break }
            message.entries.append(entry)
        }
        return message
    }
}
