extension BackendOverride.Kind {
    /// The gossip message type for this category of backend override: weight and drain changes, or additions and removals.
    fileprivate var messageKind: MessageKind { self == .override ? .override : .addition }
}

extension PayloadWriter {
    private static let maxTargetBytes: Int = 384

    /// Appends a backend override and returns whether it fit.
    ///
    /// If `wallMilliseconds`, the local wall clock, is given, the remaining TTL is sent along with the expiry time, because
    /// receivers' clocks may differ.
    @discardableResult
    mutating func writeBackendOverride(_ backendOverride: BackendOverride, wallMilliseconds: UInt64? = nil) -> Bool {
        let mark = beginMessage(backendOverride.kind.messageKind)
        let code = backendOverride.wireValue
        writeByte(code.opcode << 2 | (code.number == nil ? 0 : 1) | (backendOverride.expiry == nil ? 0 : 2))
        writeString(backendOverride.subject.pool)
        writeString(backendOverride.subject.backend)
        writeVarint(backendOverride.time.milliseconds)
        writeVarint(UInt64(backendOverride.time.counter))
        writeString(backendOverride.originNodeName)
        if let number = code.number { writeVarint(UInt64(number)) }
        if let expiry = backendOverride.expiry {
            writeVarint(expiry)
            if let wallMilliseconds { writeVarint(expiry > wallMilliseconds ? expiry - wallMilliseconds : 0) }
        }
        // Without the TTL, a receiver would read the targets in its place.
        if backendOverride.expiry == nil || wallMilliseconds != nil { writeTargets(backendOverride.targets) }
        return endMessage(startingAt: mark)
    }

    /// Appends an override's targets, unless they could make the message too long for a packet.
    private mutating func writeTargets(_ targets: [BackendOverride.Target]) {
        guard !targets.isEmpty else { return }
        var writer: PayloadWriter = PayloadWriter(maxBytes: Self.maxTargetBytes)
        let start: Int = writer.bytes.count
        writer.writeVarint(UInt64(targets.count))
        for target in targets {
            for name in [target.pool, target.backend, target.address] { writer.writeString(name) }
            writer.writeVarint(target.otherPools.map { UInt64($0.count) + 1 } ?? 0)
            for key in target.otherPools ?? [] { writer.writeFixed64(key.rawValue) }
        }
        if writer.writableBytes >= 0 { writeBytes(writer.bytes[start...]) }
    }
}

extension PayloadReader {
    /// Reads a backend override.
    ///
    /// - Parameters:
    ///   - kind: The override kind, derived from the message kind.
    ///   - wallMilliseconds: The local wall clock, to which the sender's TTL is added. Nil uses the sender's absolute expiry.
    /// - Returns: The override, or nil if the message is invalid.
    mutating func readBackendOverride(_ kind: BackendOverride.Kind, wallMilliseconds: UInt64? = nil) -> BackendOverride?
    {
        guard let flags = readByte(), let pool = readString(), let backend = readString(),
            let milliseconds = readVarint(max: GossipWireFormat.maxTimestampMilliseconds), let counter = readVarint32(),
            let origin = readString(), !origin.isEmpty
        else { return nil }
        var code = BackendOverride.WireValue(opcode: flags >> 2, number: nil)
        if flags & 1 != 0 {
            guard let number = readVarint32() else { return nil }
            code.number = number
        }
        var expiry: UInt64?
        if flags & 2 != 0 {
            guard let read = readVarint() else { return nil }
            expiry = read
            if let rest = readVarint(), let wallMilliseconds { expiry = wallMilliseconds.saturatingAdd(rest) }
        }
        let time = HybridTime(milliseconds: milliseconds, counter: counter)
        var backendOverride: BackendOverride? = BackendOverride(
            kind,
            code,
            pool: pool,
            backend: backend,
            time: time,
            originNodeName: origin,
            expiry: expiry
        )
        if kind == .override, let targets = readTargets() { backendOverride?.targets = targets }
        return backendOverride
    }

    /// Reads an override's targets, or returns nil if they are omitted or invalid.
    private mutating func readTargets() -> [BackendOverride.Target]? {
        guard let count = readEntryCount(minEntrySize: 4) else { return nil }
        var targets: [BackendOverride.Target] = []
        for _ in 0..<count {
            guard let pool = readString(), let backend = readString(), let address = readString(),
                let countPlusOne = readVarint(max: UInt64(BackendOverride.Target.maxOtherPools) + 1)
            else { return nil }
            var otherPools: [PoolKey]? = countPlusOne == 0 ? nil : []
            for _ in (0..<countPlusOne).dropFirst() {
                guard let key = readFixed64() else { return nil }
                otherPools?.append(PoolKey(rawValue: key))
            }
            targets.append(.init(pool: pool, backend: backend, address: address, otherPools: otherPools))
        }
        return targets
    }
}
