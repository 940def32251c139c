extension BackendOverride.Kind {
    /// The message kind that carries overrides of this kind.
    fileprivate var messageKind: MessageKind { self == .override ? .override : .addition }

    /// The minimum ``GossipProtocol`` number that a member needs to receive overrides of this kind.
    var protocolNumber: UInt8 { self == .override ? GossipProtocol.first : GossipProtocol.backendAdditions }
}

extension PayloadWriter {
    /// Appends a backend override and returns whether it fit.
    ///
    /// If `wall`, the local wall clock, is given, the remaining TTL is sent too, because receivers' clocks may differ.
    /// Members running the first release ignore the TTL and use the absolute expiry.
    @discardableResult
    mutating func backendOverride(_ backendOverride: BackendOverride, wall: UInt64? = nil) -> Bool {
        let mark = beginMessage(backendOverride.kind.messageKind)
        let code = backendOverride.wireValue
        writeByte(code.tag << 2 | (code.number == nil ? 0 : 1) | (backendOverride.expiry == nil ? 0 : 2))
        writeString(backendOverride.subject.pool)
        writeString(backendOverride.subject.backend)
        writeVarint(backendOverride.time.milliseconds)
        writeVarint(UInt64(backendOverride.time.counter))
        writeString(backendOverride.origin)
        if let number = code.number { writeVarint(UInt64(number)) }
        if let expiry = backendOverride.expiry {
            writeVarint(expiry)
            if let wall { writeVarint(expiry > wall ? expiry - wall : 0) }
        }
        return end(mark)
    }
}

extension PayloadReader {
    /// Reads a backend override.
    ///
    /// - Parameters:
    ///   - kind: The override kind, derived from the message kind.
    ///   - wall: The local wall clock, to which the sender's TTL is added. Nil uses the sender's absolute expiry.
    /// - Returns: The override, or nil if the message is invalid.
    mutating func backendOverride(_ kind: BackendOverride.Kind, wall: UInt64? = nil) -> BackendOverride? {
        guard let flags = readByte(), let pool = readString(), let backend = readString(),
            let milliseconds = readVarint(max: PayloadFormat.maxTimestampMilliseconds), let counter = readVarint32(),
            let origin = readString(), !origin.isEmpty
        else { return nil }
        var code = BackendOverride.WireValue(tag: flags >> 2, number: nil)
        if flags & 1 != 0 {
            guard let number = readVarint32() else { return nil }
            code.number = number
        }
        var expiry: UInt64?
        if flags & 2 != 0 {
            guard let read = readVarint() else { return nil }
            expiry = read
            if let wall, let rest = readVarint() { expiry = wall.saturatingAdd(rest) }
        }
        let time = HybridTime(milliseconds: milliseconds, counter: counter)
        return BackendOverride(kind, code, pool: pool, backend: backend, time: time, origin: origin, expiry: expiry)
    }
}
