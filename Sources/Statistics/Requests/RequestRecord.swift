/// A request that has ended, as `apus tail` shows it.
package struct RequestRecord: Packable, Codable, Sendable, Equatable {
    /// When it ended, in milliseconds since 1970.
    package var time: UInt64 = 0
    package var node = ""
    package var listener = ""
    package var client = ""
    package var method = ""
    package var host = ""
    /// Without its query; a long one is cut off.
    package var path = ""
    /// 0 where no answer was sent.
    package var status = 0
    package var microseconds: UInt64 = 0
    /// Of the answer.
    package var bytes: UInt64 = 0
    package var pool: String?
    package var backend: String?
    /// Why the node has answered or ended it.
    package var reason: String?

    private enum CodingKeys: String, CodingKey {
        case time, node, listener, client, method, host, path, status, microseconds, bytes, pool, backend, reason
    }

    package init() {}

    package mutating func pack(_ packer: inout Packer) {
        packer.number(&time)
        packer.text(&listener)
        packer.text(&client)
        packer.text(&method)
        packer.text(&host)
        packer.text(&path)
        packer.number(&status)
        packer.number(&microseconds)
        packer.number(&bytes)
        packer.text(&pool)
        packer.text(&backend)
        packer.text(&reason)
    }
}

/// Which requests somebody watches; each watch has its own number, by which nodes gather them between two questions.
package struct RequestFilter: Packable, Sendable, Hashable {
    package var watch: UInt64 = 0
    package var pool: String?
    package var lowestStatus = 0
    package var highestStatus = 999
    /// The beginning of the path.
    package var path: String?
    /// An address or a network.
    package var client: String?
    /// The shortest duration.
    package var microseconds: UInt64 = 0

    package init() {}

    package mutating func pack(_ packer: inout Packer) {
        packer.number(&watch)
        packer.text(&pool)
        packer.number(&lowestStatus)
        packer.number(&highestStatus)
        packer.text(&path)
        packer.text(&client)
        packer.number(&microseconds)
    }
}

/// The requests that matched a filter since the last question, or a random sample of them.
package struct RequestSample: Packable, Codable, Sendable, Equatable {
    /// The most requests in one sample.
    package static let sizeMax = 200

    package var requests: [RequestRecord] = []
    /// How many matched.
    package var matched = 0
    /// Living members whose requests are missing.
    package var missing: [String] = []
    /// Whether the node has too many watches, and gathers nothing for this one.
    package var isRefused = false

    private enum CodingKeys: String, CodingKey { case requests, matched, missing }

    package init() {}

    /// One sample of those of several nodes, to which each adds in proportion to its traffic.
    package init(of nodes: [String: RequestSample], using random: inout some RandomNumberGenerator) {
        matched = nodes.values.reduce(0) { $0 + min($1.matched, 1 << 40) }
        for (node, sample) in nodes {
            let share = Double(sample.matched) * min(1, Double(Self.sizeMax) / Double(max(1, matched)))
            let count = Int(min(share + .random(in: 0..<1, using: &random), Double(Self.sizeMax)))
            for var request in sample.requests.shuffled(using: &random).prefix(count) {
                request.node = node
                requests.append(request)
            }
        }
        requests.sort { $0.time < $1.time }
    }

    package mutating func pack(_ packer: inout Packer) {
        packer.list(&requests)
        packer.number(&matched)
        packer.flag(&isRefused)
    }
}
