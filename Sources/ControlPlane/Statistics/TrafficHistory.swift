import Base

/// A node's traffic over the last 15 minutes, in five-second intervals called steps.
///
/// Each step is stored serialized: a thousand backends take about 8 KB, and idle ones take nothing. Steps are numbered
/// by the wall clock, so those of different nodes can be summed.
package struct TrafficHistory: Sendable {
    /// The time between two data points of the traffic history, in seconds.
    package static let stepSeconds = 5
    package static let maxRetainedTimeSteps = 180

    /// Returns the number of the last five-second interval completed by a Unix time in milliseconds.
    ///
    /// Returns 0 if none is complete, as on a host that boots without a real-time clock.
    package static func lastCompleteTimeStep(at unixMilliseconds: UInt64) -> UInt64 {
        max(1, unixMilliseconds / (UInt64(stepSeconds) * 1_000)) - 1
    }

    /// Returns by how many five-second intervals the clock `remoteMilliseconds` is ahead of `localMilliseconds`, both in Unix milliseconds.
    ///
    /// The difference is rounded up after allowing one second of skew, so that an interval's traffic has been recorded
    /// here by the time the other node considers that interval complete.
    package static func clockOffsetInSteps(from localMilliseconds: UInt64, to remoteMilliseconds: UInt64) -> Int64 {
        let difference = Double(remoteMilliseconds) - Double(localMilliseconds) - 1_000
        return Int64((difference / Double(stepSeconds * 1_000)).rounded(.up))
    }

    /// The period during which one node, pool or backend exists in the traffic history, as a range of five-second intervals.
    private struct SubjectLifetime: Sendable {
        /// The ID under which the traffic history stores the counters of this node, pool or backend.
        ///
        /// IDs are assigned in increasing order.
        let id: Int
        /// The hash that identifies the node, pool or backend whose traffic is recorded.
        let subjectHash: Int
        let first: UInt64
        /// The number of the first five-second interval after the pool or backend was removed, or `UInt64.max` while it
        /// exists.
        var endStep = UInt64.max
    }

    private struct Step: Sendable {
        var number: UInt64
        /// The serialized traffic counters of one five-second interval, a ``TrafficIntervalCounters``.
        var packedCounters: [UInt8]
    }

    private var timeSteps: [Step] = []
    /// The periods during which the node and each pool and backend exist in the traffic history, sorted by ID.
    private var seriesLifetimes: [SubjectLifetime] = []
    private var nextSeriesID = 0
    /// The node and the pools in the traffic history, keyed by the IDs under which their counters are stored.
    private var nodeAndPoolKeysBySeriesID: [Int: TrafficStatsKey] = [:]
    /// The node, pools and backends measured in the latest interval, with the IDs under which their counters are stored.
    private var currentSeriesKeys: (subjects: TrafficStatsKeyList, lifetimeIDs: [Int])?

    package init() {}

    /// The number of the latest five-second interval in the traffic history, or nil if it is empty.
    package var latestTimeStep: UInt64? { timeSteps.last?.number }

    /// The memory used by the traffic history, in bytes.
    var memoryUsageBytes: Int {
        timeSteps.reduce(seriesLifetimes.count * MemoryLayout<SubjectLifetime>.stride) { $0 + $1.packedCounters.count }
    }

    /// Adds the traffic of one five-second step.
    ///
    /// - Parameters:
    ///   - rates: The traffic per minute.
    ///   - statsKeys: The pool, backend or other subject that each element of `rates` measures.
    ///   - timeStep: The step's number; an existing step is left unchanged.
    package mutating func add(
        _ rates: some Sequence<TrafficStats>,
        forKeys statsKeys: TrafficStatsKeyList,
        timeStep: UInt64
    ) {
        // If the wall clock was set back, remove the data points that now lie in the future.
        if let latestTimeStep, latestTimeStep > timeStep { removeSteps(after: timeStep) }
        guard latestTimeStep != timeStep else { return }
        if timeSteps.count >= Self.maxRetainedTimeSteps {
            timeSteps.removeFirst(timeSteps.count - Self.maxRetainedTimeSteps + 1)
        }
        let numbers =
            currentSeriesKeys.flatMap { $0.subjects === statsKeys ? $0.lifetimeIDs : nil }
            ?? updateSeriesLifetimes(currentKeys: statsKeys, at: timeStep)
        currentSeriesKeys = (statsKeys, numbers)
        let row = TrafficIntervalCounters(
            entries: zip(numbers, rates).filter { $0.1 != TrafficStats() }.sorted { $0.0 < $1.0 }
        )
        timeSteps.append(Step(number: timeStep, packedCounters: BinaryPacker.encode(row)))
        let oldest = timeSteps[0].number
        removeSeriesLifetimes { $0.endStep <= oldest }
    }

    /// Records in the traffic history which pools and backends were removed or added in this interval.
    ///
    /// Returns the IDs under which the counters of the current ones are stored.
    private mutating func updateSeriesLifetimes(currentKeys: TrafficStatsKeyList, at step: UInt64) -> [Int] {
        var lasting = [Int: Int](minimumCapacity: currentKeys.nodePoolAndBackendKeyCount)
        for index in seriesLifetimes.indices where seriesLifetimes[index].endStep == .max {
            lasting[seriesLifetimes[index].subjectHash] = index
        }
        let numbers = currentKeys.keyHashes.prefix(currentKeys.nodePoolAndBackendKeyCount).enumerated().map {
            position,
            hash in
            if let index = lasting.removeValue(forKey: hash) { return seriesLifetimes[index].id }
            defer { nextSeriesID += 1 }
            seriesLifetimes.append(SubjectLifetime(id: nextSeriesID, subjectHash: hash, first: step))
            if position < currentKeys.nodeAndPoolKeys.count {
                nodeAndPoolKeysBySeriesID[nextSeriesID] = currentKeys.nodeAndPoolKeys[position]
            }
            return nextSeriesID
        }
        for index in lasting.values { seriesLifetimes[index].endStep = step }
        return numbers
    }

    private mutating func removeSteps(after stepNumber: UInt64) {
        timeSteps.removeAll { $0.number > stepNumber }
        let end = latestTimeStep.map { $0 + 1 } ?? 0
        removeSeriesLifetimes { $0.first >= end }
        for index in seriesLifetimes.indices {
            seriesLifetimes[index].endStep = min(seriesLifetimes[index].endStep, end)
        }
        currentSeriesKeys = nil
    }

    private mutating func removeSeriesLifetimes(where hasEnded: (SubjectLifetime) -> Bool) {
        for lifetime in seriesLifetimes where hasEnded(lifetime) { nodeAndPoolKeysBySeriesID[lifetime.id] = nil }
        seriesLifetimes.removeAll(where: hasEnded)
    }

    /// Returns the time series of the node and its pools, or of one backend.
    ///
    /// - Parameters:
    ///   - backend: The backend, or nil for the node and its pools.
    ///   - lastKnownTimeStep: The last step that the caller already has.
    ///   - clockOffsetInSteps: The offset added to step numbers to compensate for clock skew.
    /// - Returns: The steps after `lastKnownTimeStep`.
    package func timeSeries(
        of backend: TrafficStatsKey?,
        afterTimeStep lastKnownTimeStep: UInt64,
        clockOffsetInSteps: Int64 = 0
    )
        -> TimeSeriesSet
    {
        let hash = backend?.hashValue
        let wanted = seriesLifetimes.compactMap { lifetime in
            (backend == nil ? nodeAndPoolKeysBySeriesID[lifetime.id] : lifetime.subjectHash == hash ? backend : nil)
                .map {
                    (lifetime: lifetime, subject: $0)
                }
        }
        var indices: [TrafficStatsKey: Int] = [:]
        var result = TimeSeriesSet()
        for step in timeSteps {
            let position = Int64(clamping: step.number) &+ clockOffsetInSteps
            guard position > 0, position > Int64(clamping: lastKnownTimeStep) else { continue }
            let there = wanted.filter { $0.lifetime.first <= step.number && step.number < $0.lifetime.endStep }
            guard let last = there.last else { continue }
            var entries = TrafficIntervalCounters.decodeEntries(
                in: step.packedCounters,
                throughSeriesID: last.lifetime.id
            )[...]
            for (lifetime, subject) in there {
                if indices[subject] == nil {
                    indices[subject] = result.allSeries.count
                    result.allSeries.append(TrafficTimeSeries(subject))
                }
                entries = entries.drop { $0.lifetime < lifetime.id }
                let counters =
                    entries.first.flatMap { $0.lifetime == lifetime.id ? $0.counters : nil } ?? TrafficStats()
                result.allSeries[indices[subject] ?? 0].points.append(
                    .init(stepNumber: UInt64(position), trafficPerMinute: counters)
                )
            }
        }
        return result
    }
}

/// The nonzero traffic counters of one five-second interval, sorted by the ID of the node, pool or backend that they measure.
private struct TrafficIntervalCounters: BinaryPackable {
    var entries: [(lifetime: Int, counters: TrafficStats)] = []
    /// The ID of the last node, pool or backend whose traffic counters are needed; those with higher IDs are not decoded.
    var lastSeriesIDToDecode = Int.max

    mutating func pack(_ packer: inout BinaryPacker) {
        var (count, lifetime) = (entries.count, 0)
        packer.packInteger(&count)
        for index in 0..<count {
            var (distance, counters) =
                packer.isDecoding ? (0, TrafficStats()) : (entries[index].lifetime - lifetime, entries[index].counters)
            packer.packInteger(&distance)
            lifetime += distance
            guard lifetime <= lastSeriesIDToDecode else { return }
            counters.pack(&packer)
            if packer.isDecoding { entries.append((lifetime, counters)) }
        }
    }

    static func decodeEntries(in bytes: [UInt8], throughSeriesID lastID: Int) -> [(
        lifetime: Int, counters: TrafficStats
    )] {
        var row = TrafficIntervalCounters(lastSeriesIDToDecode: lastID)
        return BinaryPacker.read(bytes, into: &row) ? row.entries : []
    }
}
