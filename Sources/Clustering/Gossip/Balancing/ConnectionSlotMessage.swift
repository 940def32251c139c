/// A packet in which a member requests `max_connections` slots, or in which the member that allocates them grants some.
///
/// The allocating member is called the limit coordinator.
package struct ConnectionSlotMessage<Record: ConnectionLimitWireRecord>: Sendable, Equatable {
    package struct Entry: Sendable, Equatable {
        /// The sequence number of this connection slot claim or grant, counted separately for each sender and receiver.
        package var version: Int
        /// Identifies the backend or pool whose connection limit this entry concerns, as a raw ``BackendKey`` or ``PoolKey``.
        package var limitKey: UInt64
        package var record: Record

        package init(version: Int, limitKey: UInt64, record: Record) {
            (self.version, self.limitKey, self.record) = (version, limitKey, record)
        }

        package var encodedSize: Int {
            (record.wireFieldValues + [record.serverKey, record.priority]).reduce(
                8 + PayloadWriter.varintSize(of: UInt64(version))
            ) {
                $0 + PayloadWriter.varintSize(of: UInt64(clamping: $1))
            }
        }
    }

    /// A session number that the member increases whenever another node becomes the coordinator of `max_connections` limits.
    package var memberSessionID: Int = 0
    /// A session number that the limit coordinator increases whenever it must relearn the member's connection usage.
    package var coordinatorSessionID: Int = 0
    /// The sender's monotonic time in microseconds.
    package var sentAtMicroseconds: Int = 0
    /// The latest ``sentAtMicroseconds`` timestamp received from the peer, echoed back to it; 0 if there is none.
    package var echoedSentAtMicroseconds: Int = 0
    /// The microseconds since the sender received the timestamp that it echoes.
    package var echoDelayMicroseconds: Int = 0
    /// A cumulative acknowledgment: the sender has received all of the peer's slot claims or grants up to this sequence number.
    package var acknowledgedClaimOrGrantSequence: Int = 0
    /// The sequence number of the last slot claim or grant that the receiver must already have in order to apply ``entries``.
    package var prerequisiteClaimOrGrantSequence: Int = 0
    /// The sequence number of the sender's newest slot claim or grant, which this packet may not include yet.
    package var senderLatestClaimOrGrantSequence: Int = 0
    /// A hash of the sender's list of live members, by which a new limit coordinator checks that all agree on the membership.
    package var membershipHash: Int = 0
    /// Set by the coordinator: the number of unreachable members, whose connection usage it does not know.
    package var unreachableMemberCount: Int = 0
    package var entries: [Entry] = []

    package init() {}

    /// The largest integer accepted in a received message, so that adding such integers cannot overflow.
    ///
    /// As a timestamp in microseconds, it still covers over 200 years.
    private static var maxFieldValue: UInt64 { 1 << 53 }

    func write(to writer: inout PayloadWriter) {
        let header: [Int] = [
            memberSessionID, coordinatorSessionID, sentAtMicroseconds, echoedSentAtMicroseconds, echoDelayMicroseconds,
            acknowledgedClaimOrGrantSequence,
            prerequisiteClaimOrGrantSequence,
            senderLatestClaimOrGrantSequence, membershipHash, unreachableMemberCount, entries.count,
        ]
        for field in header { writer.writeVarint(UInt64(clamping: field)) }
        for entry in entries {
            writer.writeFixed64(entry.limitKey)
            for field in entry.record.wireFieldValues { writer.writeVarint(UInt64(clamping: field)) }
            writer.writeVarint(UInt64(entry.version))
        }
        let hasPriorities: Bool = entries.contains { $0.record.priority != 0 }
        guard hasPriorities || entries.contains(where: { $0.record.serverKey != 0 }) else { return }
        for entry in entries { writer.writeVarint(UInt64(entry.record.serverKey)) }
        guard hasPriorities else { return }
        for entry in entries { writer.writeVarint(UInt64(entry.record.priority)) }
    }

    init?(from reader: inout PayloadReader) {
        guard let header = Self.readFields(10, from: &reader), let count = reader.readEntryCount(minEntrySize: 9) else {
            return nil
        }
        (memberSessionID, coordinatorSessionID, sentAtMicroseconds, echoedSentAtMicroseconds) = (
            header[0], header[1], header[2], header[3]
        )
        (echoDelayMicroseconds, acknowledgedClaimOrGrantSequence, prerequisiteClaimOrGrantSequence) = (
            header[4], header[5], header[6]
        )
        (senderLatestClaimOrGrantSequence, membershipHash, unreachableMemberCount) = (header[7], header[8], header[9])
        for _ in 0..<count {
            guard let key = reader.readFixed64(), let fields = Self.readFields(Record.fieldCount, from: &reader),
                let version = reader.readVarint(max: Self.maxFieldValue)
            else { return nil }
            entries.append(Entry(version: Int(version), limitKey: key, record: Record(fields: fields)))
        }
        guard reader.remainingByteCount > 0 else { return }
        guard let serverKeys = Self.readFields(count, from: &reader) else { return nil }
        for (index, key) in serverKeys.enumerated() { entries[index].record.serverKey = key }
        guard reader.remainingByteCount > 0 else { return }
        guard let priorities = Self.readFields(count, from: &reader) else { return nil }
        for (index, priority) in priorities.enumerated() { entries[index].record.priority = priority }
    }

    private static func readFields(_ count: Int, from reader: inout PayloadReader) -> [Int]? {
        var fields: [Int] = []
        fields.reserveCapacity(count)
        for _ in 0..<count {
            guard let field = reader.readVarint(max: maxFieldValue) else { return nil }
            fields.append(Int(field))
        }
        return fields
    }
}
