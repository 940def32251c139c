/// Asks a member whether it is alive.
struct Ping: Sendable, Equatable {
    /// The member that a ping is meant for.
    struct Target: Sendable, Equatable {
        /// The hash of the member's name; 0 for whichever node is at the address.
        var nameHash: UInt64
        var epoch: UInt64

        /// Matches any node at the address.
        static let anyone = Target(nameHash: 0, epoch: 0)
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
        let mark = begin(.ping)
        varint(ping.sequence)
        byte(ping.wantsRecord ? 1 : 0)
        target(ping.target)
        end(mark)
    }

    /// Appends a request for an indirect ping.
    mutating func pingRequest(_ request: PingRequest) {
        let mark = begin(.pingRequest)
        varint(request.sequence)
        varint(request.waitMilliseconds)
        target(request.target)
        end(mark)
    }

    /// Appends a response that contains only the request's sequence number.
    mutating func response(_ kind: MessageKind, sequence: UInt64) {
        let mark = begin(kind)
        varint(sequence)
        end(mark)
    }

    /// Appends a digest.
    ///
    /// If `isResponse` is set, the receiver does not reply.
    mutating func digest(_ digest: Digest, isResponse: Bool) {
        let mark = begin(.digest)
        byte(isResponse ? 1 : 0)
        fixed64(digest.members)
        fixed64(digest.overrides)
        if let additions = digest.additions { fixed64(additions) }
        end(mark)
    }

    /// Appends a TCP liveness probe, which contains only the target member.
    mutating func streamPing(_ target: Ping.Target) {
        let mark = begin(.streamPing)
        self.target(target)
        end(mark)
    }

    /// Appends the first message of a transfer: one byte of flags, and this member's protocol number.
    mutating func transferHeader(_ kind: MessageKind, _ flags: UInt8) {
        let mark = begin(kind)
        byte(flags)
        byte(GossipProtocol.current)
        end(mark)
    }

    private mutating func target(_ target: Ping.Target) {
        fixed64(target.nameHash)
        varint(target.epoch)
    }
}

extension PayloadReader {
    mutating func ping() -> Ping? {
        guard let sequence = varint(), let flags = byte(), let target = target() else { return nil }
        return Ping(sequence: sequence, target: target, wantsRecord: flags & 1 != 0)
    }

    /// Reads a request for an indirect ping.
    mutating func pingRequest() -> PingRequest? {
        guard let sequence = varint(), let wait = varint(), let target = target() else { return nil }
        return PingRequest(sequence: sequence, target: target, waitMilliseconds: wait)
    }

    mutating func digest() -> (digest: Digest, isAnswer: Bool)? {
        guard let flags = byte(), let members = fixed64(), let overrides = fixed64() else { return nil }
        return (Digest(members: members, overrides: overrides, additions: fixed64()), flags & 1 != 0)
    }

    mutating func target() -> Ping.Target? {
        guard let hash = fixed64(), let epoch = varint() else { return nil }
        return Ping.Target(nameHash: hash, epoch: epoch)
    }
}
