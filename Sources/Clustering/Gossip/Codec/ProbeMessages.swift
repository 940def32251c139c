/// Asks a member whether it is alive.
struct Ping: Sendable, Equatable {
    /// The member that a ping is meant for.
    struct Target: Sendable, Equatable {
        /// The hash of the member's name; 0 for whichever node is at the address.
        var nameHash: UInt64
        var epoch: UInt64

        /// Matches any node at the address.
        static let anyNode = Target(nameHash: 0, epoch: 0)
    }

    /// The sequence number, echoed in the ack.
    var sequence: UInt64
    var target: Target
    /// Whether the ack should include the responder's member record.
    var wantsMemberRecord = false
}

/// A request to ping a third member.
struct PingRequest: Sendable, Equatable {
    /// The sequence number, echoed in the ack.
    var sequence: UInt64
    var target: Ping.Target
    /// How long the requesting member waits for the response.
    var waitMilliseconds: UInt64
}

/// Hashes of the replicated tables, compared to detect divergence.
struct GossipStateDigest: Sendable, Equatable {
    /// The hash of the member table.
    var membersHash: UInt64
    var overridesHash: UInt64
    /// The hash of the overrides that add or remove backends.
    ///
    /// A member may omit it until it knows this node's protocol version.
    var additionsHash: UInt64?
}

extension PayloadWriter {
    mutating func writePing(_ ping: Ping) {
        let mark = beginMessage(.ping)
        writeVarint(ping.sequence)
        writeByte(ping.wantsMemberRecord ? 1 : 0)
        writePingTarget(ping.target)
        endMessage(startingAt: mark)
    }

    /// Appends a request for an indirect ping.
    mutating func writePingRequest(_ request: PingRequest) {
        let mark = beginMessage(.pingRequest)
        writeVarint(request.sequence)
        writeVarint(request.waitMilliseconds)
        writePingTarget(request.target)
        endMessage(startingAt: mark)
    }

    /// Appends a response that contains only the request's sequence number.
    mutating func writeProbeResponse(_ kind: MessageKind, sequence: UInt64) {
        let mark = beginMessage(kind)
        writeVarint(sequence)
        endMessage(startingAt: mark)
    }

    /// Appends the hashes of the member table and overrides, which the receiver compares with its own.
    ///
    /// If `isResponse` is set, the receiver does not reply.
    mutating func writeDigest(_ digest: GossipStateDigest, isResponse: Bool) {
        let mark = beginMessage(.digest)
        writeByte(isResponse ? 1 : 0)
        writeFixed64(digest.membersHash)
        writeFixed64(digest.overridesHash)
        if let additions = digest.additionsHash { writeFixed64(additions) }
        endMessage(startingAt: mark)
    }

    /// Appends a TCP liveness probe, which contains only the target member.
    mutating func writeTCPPing(_ target: Ping.Target) {
        let mark = beginMessage(.streamPing)
        self.writePingTarget(target)
        endMessage(startingAt: mark)
    }

    /// Appends the first message of a TCP state transfer: one byte of flags and this member's protocol version.
    mutating func writeStateTransferHeader(_ kind: MessageKind, flags: UInt8) {
        let mark = beginMessage(kind)
        writeByte(flags)
        writeByte(GossipProtocolVersion.current)
        endMessage(startingAt: mark)
    }

    private mutating func writePingTarget(_ target: Ping.Target) {
        writeFixed64(target.nameHash)
        writeVarint(target.epoch)
    }
}

extension PayloadReader {
    mutating func readPing() -> Ping? {
        guard let sequence = readVarint(), let flags = readByte(), let target = readTarget() else { return nil }
        return Ping(sequence: sequence, target: target, wantsMemberRecord: flags & 1 != 0)
    }

    /// Reads a request for an indirect ping.
    mutating func readPingRequest() -> PingRequest? {
        guard let sequence = readVarint(), let wait = readVarint(), let target = readTarget() else { return nil }
        return PingRequest(sequence: sequence, target: target, waitMilliseconds: wait)
    }

    mutating func readDigest() -> (digest: GossipStateDigest, isResponse: Bool)? {
        guard let flags = readByte(), let members = readFixed64(), let overrides = readFixed64() else { return nil }
        return (
            GossipStateDigest(membersHash: members, overridesHash: overrides, additionsHash: readFixed64()),
            flags & 1 != 0
        )
    }

    mutating func readTarget() -> Ping.Target? {
        guard let hash = readFixed64(), let epoch = readVarint() else { return nil }
        return Ping.Target(nameHash: hash, epoch: epoch)
    }
}
