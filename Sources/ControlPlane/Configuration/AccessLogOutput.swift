extension Configuration.Log {
    /// The maximum number of entries in `access.outputs`.
    package static let maxAccessOutputs: Int = 4_096

    /// An entry of `access.outputs`: a destination and the lines that it gets.
    package struct AccessOutput: Sendable, Equatable {
        package var destination: AccessDestination
        /// `match`: a line must meet one of these; empty, the default, selects all lines.
        package var conditions: [AccessCondition]
        /// `sample`: the share of the selected lines that is written; nil, the default, for all.
        package var samplePerMillion: Int?

        package init(destination: AccessDestination, conditions: [AccessCondition] = [], samplePerMillion: Int? = nil) {
            self.destination = destination
            self.conditions = conditions
            self.samplePerMillion = samplePerMillion
        }
    }

    /// A mapping in `match`, whose conditions must all hold; an empty list or nil sets no condition.
    package struct AccessCondition: Sendable, Equatable {
        package var hosts: [Route.Host]
        package var excludedHosts: [Route.Host]
        package var listeners: [String]
        package var statuses: [ClosedRange<Int>]
        package var isFailed: Bool?
        /// `slower`: the minimum total duration.
        package var minDuration: Duration?

        package init(
            hosts: [Route.Host] = [],
            excludedHosts: [Route.Host] = [],
            listeners: [String] = [],
            statuses: [ClosedRange<Int>] = [],
            isFailed: Bool? = nil,
            minDuration: Duration? = nil
        ) {
            self.hosts = hosts
            self.excludedHosts = excludedHosts
            self.listeners = listeners
            self.statuses = statuses
            self.isFailed = isFailed
            self.minDuration = minDuration
        }
    }

    /// The outputs that are not off, from `access.to` or `access.outputs`.
    package var accessOutputs: [AccessOutput] {
        ([AccessOutput(destination: accessDestination)] + conditionalOutputs).filter { $0.destination != .off }
    }
}
