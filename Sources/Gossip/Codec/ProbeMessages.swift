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
    var wantsRecord = false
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
struct Digest: Sendable, Equatable {
    /// The hash of the member table.
    var members: UInt64
    var overrides: UInt64
    /// The hash of the backend additions and removals.
    ///
    /// Nil unless both members support them.
    var additions: UInt64?
}

extension PayloadWriter {
    mutating func ping(_ ping: Ping) {
        let mark = beginMessage(.ping)
        writeVarint(ping.sequence)
        writeByte(ping.wantsRecord ? 1 : 0)
        target(ping.target)
        end(mark)
    }

    /// Appends a request for an indirect ping.
    mutating func pingRequest(_ request: PingRequest) {
        let mark = beginMessage(.pingRequest)
        writeVarint(request.sequence)
        writeVarint(request.waitMilliseconds)
        target(request.target)
        end(mark)
    }

    /// Appends a response that contains only the request's sequence number.
    mutating func writeResponse(_ kind: MessageKind, sequence: UInt64) {
        let mark = beginMessage(kind)
        writeVarint(sequence)
        end(mark)
    }

    /// Appends a digest.
    ///
    /// If `isResponse` is set, the receiver does not reply.
    mutating func digest(_ digest: Digest, isResponse: Bool) {
        let mark = beginMessage(.digest)
        writeByte(isResponse ? 1 : 0)
        writeFixed64(digest.members)
        writeFixed64(digest.overrides)
        if let additions = digest.additions { writeFixed64(additions) }
        end(mark)
    }

    /// Appends a TCP liveness probe, which contains only the target member.
    mutating func writeTCPPing(_ target: Ping.Target) {
        let mark = beginMessage(.streamPing)
        self.target(target)
        end(mark)
    }

    /// Appends the first message of a transfer: one byte of flags, and this member's protocol number.
    mutating func writeTransferHeader(_ kind: MessageKind, _ flags: UInt8) {
        let mark = beginMessage(kind)
        writeByte(flags)
        writeByte(GossipProtocol.current)
        end(mark)
    }

    private mutating func target(_ target: Ping.Target) {
        writeFixed64(target.nameHash)
        writeVarint(target.epoch)
    }
}

extension PayloadReader {
    mutating func ping() -> Ping? {
        guard let sequence = readVarint(), let flags = readByte(), let target = target() else { return nil }
        return Ping(sequence: sequence, target: target, wantsRecord: flags & 1 != 0)
    }

    /// Reads a request for an indirect ping.
    mutating func pingRequest() -> PingRequest? {
        guard let sequence = readVarint(), let wait = readVarint(), let target = target() else { return nil }
        return PingRequest(sequence: sequence, target: target, waitMilliseconds: wait)
    }

    mutating func digest() -> (digest: Digest, isAnswer: Bool)? {
        guard let flags = readByte(), let members = readFixed64(), let overrides = readFixed64() else { return nil }
        return (Digest(members: members, overrides: overrides, additions: readFixed64()), flags & 1 != 0)
    }

    mutating func target() -> Ping.Target? {
        guard let hash = readFixed64(), let epoch = readVarint() else { return nil }
        return Ping.Target(nameHash: hash, epoch: epoch)
    }
}
