/// A UDP message between the data planes of two members, which bypasses the gossip state machine.
package enum DataPlanePeerMessage: Sendable, Equatable {
    /// The requests that a member has completed at one backend since its last message.
    package struct BackendOutcomeCounts: Sendable, Equatable {
        package var key: BackendKey
        package var successes: UInt32
        package var failures: UInt32
        /// The number of response times, and the mean and variance of their logarithms in thousandths.
        package var (timeCount, timeMean, timeVariance): (UInt32, UInt32, UInt32) = (0, 0, 0)

        package init(key: BackendKey, successes: UInt32, failures: UInt32) {
            (self.key, self.successes, self.failures) = (key, successes, failures)
        }
    }

    case claims(ConnectionSlotMessage<ConnectionSlotClaim>)
    case grants(ConnectionSlotMessage<ConnectionSlotGrant>)
    /// Per-backend in-flight request counts that have just changed.
    ///
    /// The sequence number detects reordered packets.
    case countUpdate(sequence: UInt64, [LoadReport.BackendCount])
    case outcomes([BackendOutcomeCounts])
    /// The sender has proof that this pool's queue is overloaded.
    case overload(PoolKey)

    /// The bytes left for a message's entries in one UDP packet, even if its header has the longest possible node name.
    package static let maxEntryBytesPerPacket: Int = 780
    /// The number of in-flight counts that always fit in one packet.
    package static let maxBackendsPerPacket: Int = maxEntryBytesPerPacket / 18
    package static let maxOutcomesPerPacket: Int = maxEntryBytesPerPacket / 29

    private var kind: MessageKind {
        switch self {
        case .claims: .slotClaims
        case .grants: .slotGrants
        case .countUpdate: .countUpdate
        case .outcomes: .outcomes
        case .overload: .overload
        }
    }

    package var payload: [UInt8] {
        var writer = PayloadWriter(maxBytes: GossipPacketEncryptor.maxPacketSize)
        let mark: Int = writer.beginMessage(kind)
        switch self {
        case .claims(let message): message.write(to: &writer)
        case .grants(let message): message.write(to: &writer)
        case .overload(let pool): writer.writeFixed64(pool.rawValue)
        case .countUpdate(let sequence, let counts):
            writer.writeVarint(sequence)
            writer.writeVarint(UInt64(counts.count))
            for count in counts {
                writer.writeFixed64(count.key.rawValue)
                writer.writeVarint(UInt64(count.inFlight))
            }
        case .outcomes(let backends):
            writer.writeVarint(UInt64(backends.count))
            for backend in backends {
                writer.writeFixed64(backend.key.rawValue)
                writer.writeVarint(UInt64(backend.successes))
                writer.writeVarint(UInt64(backend.failures))
            }
            guard backends.contains(where: { $0.timeCount > 0 }) else { break }
            for backend in backends {
                for field in [backend.timeCount, backend.timeMean, backend.timeVariance] {
                    writer.writeVarint(UInt64(field))
                }
            }
        }
        writer.endMessage(startingAt: mark)
        return writer.bytes
    }

    /// Parses a payload, or returns nil if it is malformed or has another kind of message.
    package init?(payload: [UInt8]) {
        guard var reader = PayloadReader(payload), let kind = reader.nextMessageKind() else { return nil }
        let message: Self? =
            switch MessageKind(rawValue: kind) {
            case .slotClaims: ConnectionSlotMessage(from: &reader).map(Self.claims)
            case .slotGrants: ConnectionSlotMessage(from: &reader).map(Self.grants)
            case .countUpdate: Self.readInFlightCountUpdate(&reader)
            case .outcomes: Self.readBackendOutcomeCounts(&reader)
            case .overload: reader.readFixed64().map { .overload(PoolKey(rawValue: $0)) }
            default: nil
            }
        guard let message else { return nil }
        self = message
    }

    private static func readInFlightCountUpdate(_ reader: inout PayloadReader) -> Self? {
        guard let sequence = reader.readVarint(), let count = reader.readEntryCount(minEntrySize: 9) else { return nil }
        var counts: [LoadReport.BackendCount] = []
        for _ in 0..<count {
            guard let key = reader.readFixed64(), let inFlight = reader.readVarint32() else { return nil }
            counts.append(.init(key: BackendKey(rawValue: key), inFlight: inFlight))
        }
        return .countUpdate(sequence: sequence, counts)
    }

    private static func readBackendOutcomeCounts(_ reader: inout PayloadReader) -> Self? {
        guard let count = reader.readEntryCount(minEntrySize: 10) else { return nil }
        var backends: [BackendOutcomeCounts] = []
        for _ in 0..<count {
            guard let key = reader.readFixed64(), let successes = reader.readVarint32(),
                let failures = reader.readVarint32()
            else { return nil }
            backends.append(
                BackendOutcomeCounts(key: BackendKey(rawValue: key), successes: successes, failures: failures)
            )
        }
        guard reader.remainingByteCount > 0 else { return .outcomes(backends) }
        for index in backends.indices {
            guard let count = reader.readVarint32(), let mean = reader.readVarint(max: 50_000),
                let variance = reader.readVarint32()
            else { return nil }
            (backends[index].timeCount, backends[index].timeMean, backends[index].timeVariance) = (
                count, UInt32(mean), variance
            )
        }
        return .outcomes(backends)
    }
}
