import ApusConfiguration
import Base
import Node
import TestSupport
import TestTraits
import Testing

@testable import Harness

/// Backends that operators add and remove while nodes run.
@Suite("Backends that operators add and remove", .sockets)
struct RuntimeBackendListTests {
    private static let list = "/v1/pools/main/backends"

    private func path(of backend: Backend) -> String { "\(Self.list)/\(backend.address)" }

    /// Sends requests and returns how many each backend received.
    private func counts(_ backends: [Backend], of requests: Int, at node: RunningNode) throws -> [Int] {
        let before = backends.map(\.requests.count)
        for _ in 0..<requests { #expect(try node.get().status == 200) }
        return zip(backends, before).map { $0.requests.count - $1 }
    }

    /// Sends requests until only these backends respond.
    private func until(_ wanted: [Backend], response node: RunningNode, of all: [Backend]) throws {
        let end = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while true {
            let before = all.map(\.requests.count)
            for _ in 0..<2 * all.count { _ = try node.get() }
            let used = zip(all, before).filter { $0.requests.count > $1 }.map(\.0.address)
            if used == wanted.map(\.address) { return }
            if ContinuousClock.now > end { throw WireError.hang("waiting for other backends, got \(used)") }
        }
    }

    /// Runs a node with these backends and an admin API that accepts all commands.
    private func serveListed(
        _ backends: String,
        stopping all: [Backend] = [],
        in directory: PrivateDirectory,
        _ body: (RunningNode, _ yaml: String) async throws -> Void
    ) async throws {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            admin: {address: "unix:\(directory.path)/admin.sock"}
            pools: {main: {backends: \(backends)}}
            node: {name: one, threads: 1, state_directory: \(directory.path)}
            """
        try await serve(yaml: yaml, stopping: all) { node async throws in try await body(node, yaml) }
    }

    @Test("an added backend gets traffic immediately, and none after its removal")
    func add() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backends = [try Backend.responding(), try Backend.responding()]
        let list = "[\"\(backends[0].address)\"]"
        try await serveListed(list, stopping: backends, in: directory) { node, _ async throws in
            let body = #"{"address": "\#(backends[1].address)", "weight": 3}"#
            let added = try await node.command("POST", Self.list, body)
            #expect(added.status == 200 && added.text.contains(#""change":"added""#))
            #expect(try counts(backends, of: 40, at: node) == [10, 30])
            #expect(try await node.admin("/v1/additions").text.contains(#""weight":3"#))
            // Adding the backend again replaces its weight.
            _ = try await node.command("POST", Self.list, #"{"address": "\#(backends[1].address)"}"#)
            _ = try node.get()
            #expect(try counts(backends, of: 40, at: node) == [20, 20])
            #expect(try await node.command("DELETE", path(of: backends[1]), "").status == 200)
            #expect(try counts(backends, of: 10, at: node) == [10, 0])
            #expect(try await node.admin("/v1/additions").text == #"{"additions":[]}"# + "\n")
        }
    }

    @Test("a reload can empty a pool only if that leaves it an added backend or takes none away")
    func empty() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backends = [try Backend.responding(), try Backend.responding()]
        try await serveListed("[]", stopping: backends, in: directory) { node, empty async throws in
            #expect(try node.get().status == 503)
            func reload(_ yaml: String) async throws -> Message {
                try node.setFile(yaml)
                return try await node.postReload()
            }
            #expect(try await reload(empty).status == 200)
            #expect(try await reload(empty.replacing("[]", with: "['\(backends[0].address)']")).status == 200)
            let rejection = try await reload(empty)
            #expect(rejection.status == 422 && rejection.text.contains("pools.main.backends: [] would leave"))
            #expect(try counts(backends, of: 2, at: node) == [2, 0])
            #expect(try await node.command("POST", Self.list, #"{"address": "\#(backends[1].address)"}"#).status == 200)
            #expect(try await reload(empty).status == 200)
            #expect(try counts(backends, of: 2, at: node) == [0, 2])
        }
    }

    @Test("a removed configured backend stays removed across reloads until it is added again")
    func remove() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backends = [try Backend.responding(), try Backend.responding()]
        let list = "[\"\(backends[0].address)\", {name: b1, address: \"\(backends[1].address)\"}]"
        try await serveListed(list, stopping: backends, in: directory) { node, yaml async throws in
            #expect(try await node.command("DELETE", "\(Self.list)/b1", "").text.contains(#""change":"removed""#))
            #expect(try counts(backends, of: 10, at: node) == [10, 0])
            try await node.reload(yaml)
            #expect(try counts(backends, of: 10, at: node) == [10, 0])
            let rejection = try await node.command(
                "POST",
                Self.list,
                #"{"address": "\#(backends[1].address)", "weight": 3}"#
            )
            #expect(rejection.status == 409 && rejection.text.contains("use apus weight"))
            let back = try await node.command("POST", Self.list, #"{"address": "\#(backends[1].address)"}"#)
            #expect(back.status == 200 && !back.text.contains("addition"))
            #expect(try counts(backends, of: 10, at: node) == [5, 5])
        }
    }

    @Test("invalid commands get an error with a remedy")
    func wrong() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backend = try Backend.responding()
        try await serveListed("[\"\(backend.address)\"]", stopping: [backend], in: directory) { node, _ async throws in
            func response(_ method: String, _ path: String, _ body: String) async throws -> String {
                let response = try await node.command(method, path, body)
                return "\(response.status) \(response.text)"
            }
            let unknown = try await response("POST", "/v1/pools/none/backends", #"{"address": "10.0.0.1:80"}"#)
            #expect(unknown.hasPrefix("404 ") && unknown.contains("no pool is named none; apus pools lists them"))
            let bad = try await response("POST", Self.list, #"{"address": "10.0.0.1"}"#)
            #expect(bad.hasPrefix("400 ") && bad.contains("a host and a port are needed, such as 10.0.1.10:8000"))
            let missing = try await response("DELETE", "\(Self.list)/10.0.0.1:80", "")
            #expect(missing.hasPrefix("404 ") && missing.contains("pool main has no backend 10.0.0.1:80"))
            _ = try await response("POST", Self.list, #"{"address": "10.0.0.1:80", "weight": 0}"#)
            let pause = try await response("DELETE", "\(Self.list)/10.0.0.1:80", #"{"expires": "1h"}"#)
            #expect(pause.hasPrefix("409 ") && pause.contains("use apus drain --expires"))
        }
    }

    @Test("a change is persisted before the response, and applies from the first request after a restart")
    func keep() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backends = [try Backend.responding(), try Backend.responding()]
        let list = "[\"\(backends[0].address)\"]"
        try await serveListed(list, in: directory) { node, _ async throws in
            let body = #"{"address": "\#(backends[1].address)"}"#
            #expect(try await node.command("POST", Self.list, body).text.contains("not_kept") == false)
            #expect(try directory.text(of: "additions-one.txt").contains("\nadd 1 "))
        }
        try await serveListed(list, stopping: backends, in: directory) { node, _ async throws in
            #expect(try counts(backends, of: 10, at: node) == [5, 5])
        }
    }

    @Test("a change applies on all nodes, including from a new member's first request")
    func cluster() async throws {
        let backends = [try Backend.responding(), try Backend.responding()]
        let pools = "pools: {main: {backends: [\"\(backends[0].address)\"]}}"
        try await withCluster(pools: pools, stopping: backends) { cluster in
            let one = try await cluster.start("one", hasSocket: true)
            let two = try await cluster.start("two", hasSocket: true)
            try await one.untilAlive("one", "two")
            let body = #"{"address": "\#(backends[1].address)"}"#
            // The command is forbidden over TCP without a token.
            #expect(try await two.command("POST", Self.list, body).status == 403)
            let added = try await two.command("POST", Self.list, body, over: cluster.adminSocket(of: "two"))
            #expect(added.status == 200)
            try until(backends, response: one, of: backends)
            let socket = cluster.adminSocket(of: "one")
            let response = try await one.command("DELETE", path(of: backends[0]), "", over: socket)
            #expect(response.status == 200)
            try until([backends[1]], response: two, of: backends)
            let three = try await cluster.start("three")
            #expect(try counts(backends, of: 10, at: three) == [0, 10])
        }
    }

    @Test("a node whose name servers are down uses the other members' results")
    func names() async throws {
        let one = try Backend.responding()
        let secondHost = unusedLoopbackAddress()
        let two = try Backend.responding(at: .ip(secondHost, port: one.port))
        let pools = """
            pools: {main: {backends: ["app:\(one.port)"]}}
            resolver: {interval: {min: 100ms}}
            """
        try await withCluster(pools: pools, stopping: [one, two]) { cluster in
            let hosts = HostsFile(text: "127.0.0.1 app\n")
            let first = try await cluster.start("one", hosts: hosts)
            let second = try await cluster.start("two", hosts: HostsFile(text: "SILENT\n"), waitsUntilReady: false)
            try await first.untilAlive("one", "two")
            let source = "{pool=\"main\",kind=\"host\",name=\"app\"}"
            try await second.until("apus_source_entries\(source)", is: 1)
            try until([one], response: second, of: [one, two])
            #expect(try await second.metric("apus_source_current\(source)") == 0)
            hosts.set("\(secondHost) app\n")
            try until([two], response: second, of: [one, two])
        }
    }
}

extension RunningNode {
    /// Sends a JSON request to the admin API.
    fileprivate func command(
        _ method: String,
        _ path: String,
        _ json: String,
        over socket: Endpoint? = nil
    ) async throws -> Message {
        let address = try await node.adminAddress
        let head = "\(method) \(path) HTTP/1.1\r\nHost: admin\r\nConnection: close\r\n"
        return try Client(try #require(socket ?? address)).exchange(
            "\(head)Content-Type: application/json\r\nContent-Length: \(json.utf8.count)\r\n\r\n\(json)"
        )
    }
}
