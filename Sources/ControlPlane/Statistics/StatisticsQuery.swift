package import Base

/// A request for another member's statistics.
package struct StatisticsQuery: BinaryPackable, Sendable, Equatable {
    package enum Content: UInt8, Sendable {
        /// Requests the member's current status and traffic statistics, as a ``NodeReport``.
        case report = 1
        /// Requests the member's recent traffic history as time series.
        case timeSeries = 2
    }

    /// The raw value of the requested ``Content``.
    ///
    /// 0 and unknown values request nothing.
    private var requestedContentRawValue: UInt8 = 0
    /// The pool of the requested backend, or nil for the time series of the node and all pools.
    ///
    /// In a query for a report, it asks for the current state of only this pool.
    package var pool: String?
    package var backend: String?
    /// The number of the last five-second interval of traffic history that the requester has; only later ones are returned.
    package var lastKnownTimeStep: UInt64 = 0
    /// The requester's clock in Unix milliseconds, or 0 if the query needs none.
    private var requesterUnixMilliseconds: UInt64 = 0

    package init() {}

    package init(
        _ content: Content,
        backend: TrafficStatsKey? = nil,
        afterStep: UInt64 = 0,
        requesterUnixMilliseconds: UInt64 = 0
    ) {
        requestedContentRawValue = content.rawValue
        pool = backend?.name
        self.backend = backend?.backendOrRoute
        self.lastKnownTimeStep = afterStep
        self.requesterUnixMilliseconds = requesterUnixMilliseconds
    }

    /// Returns the number of five-second intervals by which the requester's clock is ahead of `now` (Unix
    /// milliseconds).
    package func requesterClockOffsetInSteps(now: UInt64) -> Int64 {
        guard requesterUnixMilliseconds > 0 else { return 0 }
        return TrafficHistory.clockOffsetInSteps(from: now, to: requesterUnixMilliseconds)
    }

    /// The kind of statistics requested, or nil if this release does not recognize the query's code.
    package var requestedContent: Content? { Content(rawValue: requestedContentRawValue) }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&requestedContentRawValue)
        packer.packString(&pool)
        packer.packString(&backend)
        packer.packInteger(&lastKnownTimeStep)
        packer.packInteger(&requesterUnixMilliseconds)
    }
}
