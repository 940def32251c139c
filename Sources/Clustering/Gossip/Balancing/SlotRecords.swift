/// A record about one `max_connections` limit, encoded as a fixed number of non-negative integers.
package protocol ConnectionLimitWireRecord: Sendable, Equatable {
    static var fieldCount: Int { get }
    var wireFieldValues: [Int] { get }
    init(fields: [Int])
    /// A hash of the server that the limit protects, or 0; sent after all records.
    var serverKey: Int { get set }
    /// An encoded queue priority, where 0 is `normal`; sent after the server keys.
    var priority: Int { get set }
}

/// A member's usage of one connection limit, as reported to the node that coordinates the limit.
package struct ConnectionSlotClaim: ConnectionLimitWireRecord {
    /// An ID that changes when the member registers the same connection limit again, to tell its old and new usage
    /// reports apart.
    package var id: Int = 0
    /// The member's configured `max_connections`, or 0 if it no longer uses this limit.
    package var limit: Int = 0
    package var slotsInUse: Int = 0
    /// The number of connection slots that the member may use without asking the coordinator again.
    package var slotQuota: Int = 0
    /// The ``ConnectionSlotGrant/sequenceNumber`` of the latest grant from the coordinator that the member has applied to ``slotQuota``.
    package var lastAppliedGrantSequence: Int = 0
    package var waitingRequestCount: Int = 0
    /// When the oldest request that is waiting for a connection slot arrived, in microseconds on the member's clock.
    ///
    /// An overloaded adaptive queue sends the mirrored time (see `QueueRank`) of its newest request instead.
    package var oldestWaiterArrivalMicroseconds: Int = 0
    /// Whether the member asks for a share of the slots, because the coordinator responds too slowly for its requests.
    package var isCoordinatorRTTTooHigh: Bool = false
    package var serverKey: Int = 0
    /// The highest priority that is waiting, to which ``oldestWaiterArrivalMicroseconds`` refers.
    package var priority: Int = 0

    package init() {}

    package static let fieldCount: Int = 8

    package var wireFieldValues: [Int] {
        [
            id, limit, slotsInUse, slotQuota, lastAppliedGrantSequence, waitingRequestCount,
            oldestWaiterArrivalMicroseconds, isCoordinatorRTTTooHigh ? 1 : 0,
        ]
    }

    package init(fields: [Int]) {
        (id, limit, slotsInUse, slotQuota) = (fields[0], fields[1], fields[2], fields[3])
        (lastAppliedGrantSequence, waitingRequestCount, oldestWaiterArrivalMicroseconds, isCoordinatorRTTTooHigh) = (
            fields[4], fields[5], fields[6], fields[7] != 0
        )
    }
}

/// The connection slots that the node coordinating a `max_connections` limit grants in response to a member's usage report.
package struct ConnectionSlotGrant: ConnectionLimitWireRecord {
    /// How easily the member can get slots beyond its quota.
    package enum Access: Int, Sendable {
        case open = 0
        /// They would have to move over a slow link, so the member prefers other backends once its quota is in use.
        case slow = 3
        /// There are too few slots for the member to have any, so it also asks for them only as a last resort.
        case taken = 4
    }

    package var claimID: Int = 0
    /// A sequence number that increases with each new quota, so that a member applies each quota only once.
    package var sequenceNumber: Int = 0
    package var slotQuota: Int = 0
    /// Whether the member may keep granted connection slots while they are idle, because they are reserved for it.
    package var mayKeepIdleSlots: Bool = false
    /// The number of connection slots in use on other members if the cluster-wide limit is reached, otherwise 0.
    package var slotsUsedByOthers: Int = 0
    /// Requests that arrived after this time may not use the granted slots, so that older requests on other members go first.
    ///
    /// The time is in microseconds on the member's clock. It is ignored if ``mayKeepIdleSlots`` is set.
    package var requestArrivalCutoffMicroseconds: Int = 0
    /// Whether the member must use its approximate share instead of grants, which only a 0.7.0 coordinator demands.
    package var isLimitApproximate: Bool = false
    /// Whether only other members must, in which case the limit is not exact either.
    package var hasSlowMembers: Bool = false
    package var access: Access = .open
    package var serverKey: Int = 0
    /// The priority to which the cutoff applies; higher ones may always use the slots, and lower ones never.
    package var priority: Int = 0

    package init() {}

    package static let fieldCount: Int = 7

    package var wireFieldValues: [Int] {
        [
            claimID, sequenceNumber, slotQuota, mayKeepIdleSlots ? 1 : 0, slotsUsedByOthers,
            requestArrivalCutoffMicroseconds, isLimitApproximate ? 1 : hasSlowMembers ? 2 : access.rawValue,
        ]
    }

    package init(fields: [Int]) {
        (claimID, sequenceNumber, slotQuota, mayKeepIdleSlots) = (fields[0], fields[1], fields[2], fields[3] != 0)
        (slotsUsedByOthers, requestArrivalCutoffMicroseconds, isLimitApproximate) = (
            fields[4], fields[5], fields[6] == 1
        )
        hasSlowMembers = fields[6] == 2
        access = Access(rawValue: fields[6]) ?? .open
    }
}
