import Base
import TestGenerators
import TestSupport

@testable import ApusConfiguration
@testable import Harness

/// Runs a two-node cluster with concurrent random clients and reloads.
struct RandomNodeScenario: Sendable {
    /// The outcomes of the requests.
    struct Counters {
        /// Requests that clients have sent, and those that a backend has seen.
        var (requested, reached) = (0, 0)
        /// Response counts by status, with 0 for streams that the node reset.
        var statuses: [Int: Int] = [:]
        var errors: [String] = []

        mutating func add(_ other: Self) {
            self.requested += other.requested
            self.reached += other.reached
            self.statuses.merge(other.statuses, uniquingKeysWith: +)
        }
    }

    /// A node of the cluster.
    private struct Member {
        let node: RunningNode
        let name: String
        /// The address of the node to join.
        let seed: String?
    }

    /// The response timeout in seconds, far above the configured timeouts.
    private static let responseTimeout = 60
    /// The time limit of the whole scenario in seconds.
    private static let limit = 300
    private static let key = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n"

    private let files: [RandomConfigurationGenerator.Result]
    private let directory: String
    private let keyFile: String
    private let counters: Monitor<Counters>
    private let waits = WaitTracker()
    /// One random seed per client.
    private let seeds: [UInt64]
    /// Which node reloads which file.
    private let reloads: [(node: Int, file: Int)]

    init(
        _ files: [RandomConfigurationGenerator.Result],
        in directory: PrivateDirectory,
        _ counters: Monitor<Counters>,
        _ generator: inout FuzzInputGenerator
    ) throws {
        self.files = files
        self.directory = directory.path
        self.keyFile = try directory.write("cluster.key", Self.key)
        self.counters = counters
        self.seeds = (0..<6).map { _ in generator.next() }
        self.reloads = (0..<12).map { _ in (generator.below(2), generator.below(files.count)) }
    }

    // MARK: Nodes

    func run() async throws {
        try await self.waits.limit(seconds: Self.limit) {
            try await self.serve("one", joining: nil) { one in
                let address = try await self.waits.during("the members of one") {
                    try await one.node.untilGossiping()
                }
                try await self.serve("two", joining: address) { two in try await self.play([one, two]) }
            }
        }
    }

    private func yaml(_ file: Int, _ name: String, joining seed: String?) -> String {
        let join = seed.map { "join: [\"\($0)\"], " } ?? ""
        return """

            \(self.files[file].draft.document)
            node: {name: \(name), threads: 2, state_directory: \(self.directory)}
            drain: {notice: 0s, deadline: 1s}
            admin: {address: "127.0.0.1:0"}
            log: {access: \(self.directory)/access.log}
            cluster: {address: "127.0.0.1:0", \(join)gossip_interval: 20ms, key_file: \(self.keyFile)}
            """
    }

    private func serve(
        _ name: String,
        joining seed: String?,
        _ body: (Member) async throws -> Void
    ) async throws {
        try await self.waits.during("start or end of \(name)") {
            try await Harness.serve(yaml: self.yaml(0, name, joining: seed)) { node in
                try await body(Member(node: node, name: name, seed: seed))
            }
        }
    }

    private func play(_ members: [Member]) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for seed in self.seeds {
                group.addTask {
                    var generator = FuzzInputGenerator(seed: seed)
                    for _ in 0..<40 { try self.visit(members[generator.below(members.count)], &generator) }
                }
            }
            for (index, file) in self.reloads {
                let member = members[index]
                try await self.waits.during("a reload of \(member.name)") {
                    try await member.node.reload(self.yaml(file, member.name, joining: member.seed))
                }
            }
            try await group.waitForAll()
        }
        for member in members {
            try await self.waits.during("the end of requests in \(member.name)") {
                try await member.node.until("apus_in_flight", is: 0)
            }
        }
    }

    // MARK: Clients

    /// Sends some requests over one connection.
    private func visit(_ member: Member, _ generator: inout FuzzInputGenerator) throws {
        let name = generator.element(["web", "side"])
        let listeners = generator.element(self.files).configuration.listeners
        guard let listener = listeners.first(where: { $0.name == name }) else { return }
        let endpoint = member.node.endpoint(name)
        do {
            if listener.isHTTP2Enabled, generator.chance(30) {
                try self.sendHTTP2(endpoint, listener, &generator)
            } else {
                try self.sendHTTP1(endpoint, listener, &generator)
            }
        } catch WireError.truncated, WireError.reset, WireError.system {
            // The node has ended the connection.
        } catch {
            self.counters.update { $0.errors.append("\(error)") }
        }
    }

    private func request(for listener: Listener, _ generator: inout FuzzInputGenerator) -> RandomRequest {
        var request = RandomRequest(for: listener, &generator)
        request.headers.append(("x-number", "1"))
        self.counters.update { $0.requested += 1 }
        return request
    }

    /// Waits for a response, and reports the requests on timeout.
    private func await(_ requests: [RandomRequest], at endpoint: Endpoint, _ body: () throws -> Void) throws {
        let texts = requests.map { "\($0.method) \($0.host)\($0.target) with \($0.body?.utf8.count ?? 0) bytes" }
        let what = "the answer to \(texts.joined(separator: ", ")) at \(endpoint.text)"
        do {
            try self.waits.during(what, body)
        } catch WireError.hang(let text) {
            throw WireError.hang("\(text), waiting for \(what)")
        }
    }

    private func sendHTTP1(_ endpoint: Endpoint, _ listener: Listener, _ generator: inout FuzzInputGenerator) throws {
        let client = try Client(endpoint)
        defer { client.close() }
        client.stream.setDeadline(seconds: Self.responseTimeout)
        for _ in 0...generator.below(4) {
            let request = self.request(for: listener, &generator)
            let text = request.text(isChunked: generator.chance(30))
            var status = 100
            try self.await([request], at: endpoint) {
                try client.send(text)
                // Skip interim responses.
                while (100...199).contains(status), status != 101 {
                    status = try client.response(toHead: request.method == "HEAD").status
                }
            }
            self.counters.update { $0.statuses[status, default: 0] += 1 }
            if status == 101 { return }
        }
    }

    private func sendHTTP2(_ endpoint: Endpoint, _ listener: Listener, _ generator: inout FuzzInputGenerator) throws {
        // Use flow control windows that never fill, for both the connection and its streams.
        let client = try RawHTTP2Peer(endpoint, settings: [4: Int(Int32.max)])
        defer { client.stream.close() }
        client.stream.setDeadline(seconds: Self.responseTimeout)
        try client.grantAll()
        let requests = (0...generator.below(4)).map { _ in self.request(for: listener, &generator) }
        let streams = try requests.map { request in
            let stream = try client.begin(request.section, isLast: request.body == nil)
            if let body = request.body {
                try client.sendData(Array(body.utf8.prefix(10_000)), on: stream, isLast: true)
            }
            return stream
        }
        for (request, stream) in zip(requests, streams) {
            var status = 0
            try self.await([request], at: endpoint) { status = try client.response(on: stream).status }
            self.counters.update { $0.statuses[status, default: 0] += 1 }
        }
    }
}
