import ApusConfiguration
import Base
import Logging
import Node
import ServiceLifecycle

/// An in-process cluster on ephemeral loopback ports.
final class RunningCluster: Sendable {
    /// The pools, which all nodes share.
    private let pools: String
    /// Extra listener keys, each preceded by a comma.
    private let listener: String
    private let directory: PrivateDirectory
    private let nodes = Monitor<[RunningNode]>([])
    private let files = Monitor<[String: String]>([:])
    private let seeds = Monitor<[String]>([])

    fileprivate init(pools: String, listener: String) throws {
        self.pools = pools
        self.listener =
            (listener.hasPrefix("routes:") ? "" : ", pool: main") + (listener.isEmpty ? "" : ", \(listener)")
        self.directory = try PrivateDirectory()
    }

    /// Starts or restarts a node that joins the earlier ones, by default waiting until it is ready.
    ///
    /// `keys` configures the `cluster` section and `pools` overrides the shared pools. With `hasSocket`, the admin API
    /// also listens at ``adminSocket(of:)``.
    @discardableResult
    func start(
        _ name: String,
        host: String? = nil,
        hosts: HostsFile? = nil,
        keys: String = "insecure: true",
        pools: String? = nil,
        waitsUntilReady: Bool = true,
        hasSocket: Bool = false
    ) async throws -> RunningNode {
        // The first node has no seeds to join.
        let seeds = self.seeds.now.map { "\"\($0)\"" }.joined(separator: ", ")
        let join = seeds.isEmpty ? "join_timeout: 100ms, " : "join: [\(seeds)], "
        // Another test's cluster may still contact a stopped seed whose port the kernel has given to this node.
        let cluster = "test-" + self.directory.path.suffix(6)
        let yaml = """
            node: {name: \(name), \(host.map { "host: \($0), " } ?? "")threads: 1, state_directory: \(self.directory.path)}
            admin: {address: ["127.0.0.1:0"\(hasSocket ? ", \"\(self.adminSocket(of: name).text)\"" : "")]}
            listeners:
              web: {address: "127.0.0.1:0"\(self.listener)}
            cluster: {name: \(cluster), address: "127.0.0.1:0", \(join)gossip_interval: 20ms, \(keys)}
            \(pools ?? self.pools)
            """
        self.files.update { $0[name] = "\n" + yaml }
        let node = try await RunningNode.start(try configuration("\n" + yaml), hosts: hosts)
        self.nodes.update { $0.append(node) }
        if waitsUntilReady { try await node.untilReady() }
        let address = try await node.untilGossiping()
        self.seeds.update { $0.append(address) }
        return node
    }

    /// The configuration with which a node was started.
    func file(of name: String) -> String { self.files.now[name] ?? "" }

    /// The Unix socket of a node's admin API, which accepts all commands.
    func adminSocket(of name: String) -> Endpoint { .unix("\(self.directory.path)/\(name).sock") }

    /// Writes a file into the nodes' state directory, and returns its path.
    func write(_ name: String, _ text: String) throws -> String {
        try self.directory.write(name, text)
    }

    fileprivate func end() async {
        for node in self.nodes.now { await node.beginShutdown() }
        for node in self.nodes.now { try? node.untilEnded() }
        self.directory.remove()
    }
}

/// Runs `body`, which starts the cluster's nodes and may block, then stops them all.
///
/// All nodes share the `pools` section, with a pool `main`, and a listener `web` with the extra keys in `listener`.
func withCluster<Value>(
    pools: String,
    listener: String = "",
    stopping backends: [Backend] = [],
    _ body: (RunningCluster) async throws -> Value
) async throws -> Value {
    defer { for backend in backends { backend.stop() } }
    let cluster = try RunningCluster(pools: pools, listener: listener)
    await TestNodeSemaphore.nodes.enter()
    let result: Result<Value, any Error> = await withTaskExecutorPreference(ThreadExecutor.shared) {
        let result: Result<Value, any Error>
        do {
            result = .success(try await body(cluster))
        } catch {
            result = .failure(error)
        }
        await cluster.end()
        return result
    }
    await TestNodeSemaphore.nodes.leave()
    return try result.get()
}

/// A member as a node's admin API reports it.
struct Member: Sendable {
    var name: String
    var state: String
    var address: String
    var isReady: Bool
    var isDraining: Bool
    var isSelf: Bool
}

extension RunningNode {
    /// The members as this node sees them.
    func members() async throws -> [Member] {
        let text = try await self.admin("/v1/members").text
        // Keys are sorted, and no value in tests contains a brace.
        return text.split(separator: "{").dropFirst().map { part in
            func value(_ key: String) -> String {
                let parts = part.split(separator: "\"\(key)\":", maxSplits: 1, omittingEmptySubsequences: false)
                let rest = parts.dropFirst().first ?? ""
                return String(rest.prefix { $0 != "," && $0 != "}" }).filter { $0 != "\"" }
            }
            return Member(
                name: value("name"),
                state: value("state"),
                address: value("address"),
                isReady: value("ready") == "true",
                isDraining: value("draining") == "true",
                isSelf: value("self") == "true"
            )
        }
    }

    /// Polls the member list until it satisfies the condition.
    func untilMembers(_ what: String, _ isWanted: ([Member]) -> Bool) async throws {
        let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while true {
            let members = try await self.members()
            if isWanted(members) { return }
            if ContinuousClock.now > deadline { throw WireError.hang("waiting for \(what), got \(members)") }
        }
    }

    /// Waits until the node gossips, and returns its gossip address.
    ///
    /// A node may be ready before that, if `join_timeout` passes while it reads its saved state.
    func untilGossiping() async throws -> String {
        var address = ""
        try await self.untilMembers("the node to gossip") { members in
            address = members.first(where: \.isSelf)?.address ?? ""
            return !address.isEmpty
        }
        return address
    }

    /// Waits until exactly these members are alive.
    func untilAlive(_ names: String...) async throws {
        try await self.untilMembers("\(names)") { members in
            members.filter { $0.state == "alive" }.map(\.name).sorted() == names.sorted()
        }
    }
}
