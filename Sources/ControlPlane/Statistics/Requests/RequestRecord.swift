package import Base

/// A request that has ended, as `apus tail` shows it.
package struct RequestRecord: BinaryPackable, Codable, Sendable, Equatable {
    /// When the request finished, in Unix milliseconds.
    package var endUnixMilliseconds: UInt64 = 0
    package var node = ""
    package var listener = ""
    package var client = ""
    package var method = ""
    package var host = ""
    /// The path without its query, truncated if it is long.
    package var path = ""
    /// The response status, or 0 if no response was sent.
    package var status = 0
    package var durationMicroseconds: UInt64 = 0
    /// The response size in bytes.
    package var responseBytes: UInt64 = 0
    package var pool: String?
    package var backend: String?
    /// Why Apus responded itself or aborted the request.
    package var reason: String?

    private enum CodingKeys: String, CodingKey {
        case endUnixMilliseconds = "time", node, listener, client, method, host, path, status, durationMicroseconds =
            "microseconds", responseBytes = "bytes", pool, backend, reason
    }

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&endUnixMilliseconds)
        packer.packString(&listener)
        packer.packString(&client)
        packer.packString(&method)
        packer.packString(&host)
        packer.packString(&path)
        packer.packInteger(&status)
        packer.packInteger(&durationMicroseconds)
        packer.packInteger(&responseBytes)
        packer.packString(&pool)
        packer.packString(&backend)
        packer.packString(&reason)
    }
}

/// The conditions that select the requests shown by one `apus tail` command.
///
/// Nodes buffer matching requests until the command polls again with the same filter ID.
package struct RequestTailFilter: BinaryPackable, Sendable, Hashable {
    package var tailSessionID: UInt64 = 0
    package var pool: String?
    package var lowestStatus = 0
    package var highestStatus = 999
    /// The prefix that a request's path must have; nil matches all paths.
    package var pathPrefix: String?
    /// The client IP address or network to match; nil matches all clients.
    package var client: String?
    /// The minimum duration of a matching request, in microseconds.
    package var minDurationMicroseconds: UInt64 = 0

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&tailSessionID)
        packer.packString(&pool)
        packer.packInteger(&lowestStatus)
        packer.packInteger(&highestStatus)
        packer.packString(&pathPrefix)
        packer.packString(&client)
        packer.packInteger(&minDurationMicroseconds)
    }
}

/// The requests that matched a filter since the last poll, or a random sample of them.
package struct SampledRequestBatch: BinaryPackable, Codable, Sendable, Equatable {
    /// The most requests in one sample.
    package static let maxRequestCount = 200

    package var requests: [RequestRecord] = []
    /// The total number of matching requests.
    package var matchedCount = 0
    /// The live cluster members whose requests are not included in this sample.
    package var missingMembers: [String] = []
    /// Whether the node rejected the filter because too many `apus tail` sessions are active.
    package var isFilterRejected = false

    private enum CodingKeys: String, CodingKey { case requests, matchedCount = "matched", missingMembers = "missing" }

    package init() {}

    /// Merges the samples of several nodes in proportion to their traffic.
    package init(of nodes: [String: SampledRequestBatch], using random: inout some RandomNumberGenerator) {
        matchedCount = nodes.values.reduce(0) { $0 + min($1.matchedCount, 1 << 40) }
        for (node, sample) in nodes {
            let share =
                Double(sample.matchedCount) * min(1, Double(Self.maxRequestCount) / Double(max(1, matchedCount)))
            let count = Int(min(share + .random(in: 0..<1, using: &random), Double(Self.maxRequestCount)))
            for var request in sample.requests.shuffled(using: &random).prefix(count) {
                request.node = node
                requests.append(request)
            }
        }
        requests.sort { $0.endUnixMilliseconds < $1.endUnixMilliseconds }
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packList(&requests)
        packer.packInteger(&matchedCount)
        packer.packBool(&isFilterRejected)
    }
}
