package import Base

/// The traffic time series of one node, pool or backend.
package struct TrafficTimeSeries: Sendable, Equatable {
    /// The traffic during one five-second step of the history.
    package struct Point: Sendable, Equatable {
        package var stepNumber: UInt64
        /// The traffic during this five-second interval, scaled to a rate per minute.
        package var trafficPerMinute: TrafficStats

        package init() { self.init(stepNumber: 0, trafficPerMinute: TrafficStats()) }

        package init(stepNumber: UInt64, trafficPerMinute: TrafficStats) {
            self.stepNumber = stepNumber
            self.trafficPerMinute = trafficPerMinute
        }
    }

    /// The name of the pool that the time series measures, or nil for the whole node.
    package var pool: String?
    /// The name of the backend that the time series measures, or nil for the whole pool.
    package var backend: String?
    /// The data points, oldest first.
    package var points: [Point] = []

    package init(_ subject: TrafficStatsKey) {
        pool = subject.kind == .node ? nil : subject.name
        backend = subject.backendOrRoute.isEmpty ? nil : subject.backendOrRoute
    }
}

/// The traffic time series of a node, its pools or a backend, which can be summed across nodes.
package struct TimeSeriesSet: Sendable, Equatable {
    /// One time series per node, pool or backend.
    package var allSeries: [TrafficTimeSeries] = []

    package init() {}

    /// Adds another node's time series point by point.
    package mutating func add(_ other: TimeSeriesSet) {
        for series in other.allSeries {
            guard let index = allSeries.firstIndex(where: { $0.pool == series.pool && $0.backend == series.backend })
            else {
                allSeries.append(series)
                continue
            }
            allSeries[index].points = Self.sum(allSeries[index].points, series.points)
        }
    }

    /// Removes the data points of the given five-second interval and all later ones.
    package mutating func removePoints(fromTimeStep step: UInt64) {
        for index in allSeries.indices { allSeries[index].points.removeAll { $0.stepNumber >= step } }
    }

    private static func sum(_ one: [TrafficTimeSeries.Point], _ other: [TrafficTimeSeries.Point]) -> [TrafficTimeSeries
        .Point]
    {
        var sum: [TrafficTimeSeries.Point] = []
        var (one, other) = (one[...], other[...])
        while let first = one.first, let second = other.first {
            if first.stepNumber == second.stepNumber {
                sum.append(
                    .init(
                        stepNumber: first.stepNumber,
                        trafficPerMinute: first.trafficPerMinute + second.trafficPerMinute
                    )
                )
                one.removeFirst()
                other.removeFirst()
            } else if first.stepNumber < second.stepNumber {
                sum.append(one.removeFirst())
            } else {
                sum.append(other.removeFirst())
            }
        }
        return sum + one + other
    }
}

extension TimeSeriesSet: BinaryPackable {
    package mutating func pack(_ packer: inout BinaryPacker) { packer.packList(&allSeries) }
}

extension TrafficTimeSeries: BinaryPackable {
    package init() { self.init(.node) }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packString(&pool)
        packer.packString(&backend)
        packer.packList(&points)
    }
}

extension TrafficTimeSeries.Point: BinaryPackable {
    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&stepNumber)
        trafficPerMinute.pack(&packer)
    }
}
