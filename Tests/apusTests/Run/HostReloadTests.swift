import ApusConfiguration
import ArgumentParser
import Base
import Control
import FoundationEssentials
import Glibc
import Node
import TestTraits
import Testing

@testable import apus

@Suite(.sockets, DedicatedThreadsTrait.blocking)
struct HostReloadTests {
    private let port = Endpoint.ip("127.153.\(Int.random(in: 0...255)).\(Int.random(in: 1...254))", port: 19_901)

    private func finder(_ host: SocketActivatedHost) -> LocalInstanceFinder {
        let socket = "\(host.directory.path)/admin.sock"
        return LocalInstanceFinder(firstSocket: socket, firstPort: self.port, probeTimeout: .seconds(20))
    }

    private func reload(_ host: SocketActivatedHost, _ arguments: String...) throws {
        try ReloadCommand.parse(arguments).reload(self.finder(host))
    }

    private func write(_ yaml: String, of instance: Int, on host: SocketActivatedHost) throws {
        try yaml.write(toFile: "\(host.directory.path)/\(instance).yaml", atomically: false, encoding: .utf8)
    }

    @Test func every_instance_is_reloaded_unless_one_is_named() throws {
        let host = try SocketActivatedHost()
        let instances = try [host.start(1), host.start(2)]
        defer { withExtendedLifetime(instances) {} }
        try self.write("pools: 1", of: 1, on: host)
        try self.write(host.configuration(2).replacing("status: 202", with: "status: 201"), of: 2, on: host)
        // The first instance's error does not keep the second from reloading.
        #expect(throws: ExitStatus.badConfiguration) { try self.reload(host) }
        try instances[1].untilLine(with: "reloaded")
        try self.reload(host, "--instance", "2")
        try self.write(host.configuration(1), of: 1, on: host)
        try self.write("pools: 1", of: 2, on: host)
        try self.reload(host, "--instance", "1")
        try self.reload(host, "--admin", self.finder(host).socket(ofInstance: 1).text)
        #expect(throws: ExitStatus.badConfiguration) { try self.reload(host) }
    }

    @Test(arguments: [SIGKILL, SIGTERM])
    func a_stopped_instance_is_skipped(signal: CInt) throws {
        let host = try SocketActivatedHost()
        let instances = try [host.start(1), host.start(2), host.start(10)]
        let finder = self.finder(host)
        #expect(finder.running().map(\.number) == [1, 2, 10])
        instances[0].send(signal)
        _ = instances[0].untilEnded()
        #expect(finder.preferred == finder.socket(ofInstance: 2))
        try self.reload(host)
        #expect(throws: ExitStatus.unreachable) { try self.reload(host, "--instance", "1") }
        instances[1].suspend()
        #expect(finder.running().map(\.number) == [2, 10], "an instance that hangs has not stopped")
        #expect(finder.preferred == finder.socket(ofInstance: 10))
    }

    @Test func an_instance_that_shuts_down_is_skipped_but_a_drained_one_is_not() throws {
        let host = try SocketActivatedHost()
        let first = try host.start(1)
        let request = try host.beginRequest()
        let second = try host.start(2)
        let finder = self.finder(host)
        #expect(try host.run("node drain").status == 0)
        #expect(finder.preferred == finder.socket(ofInstance: 1))
        first.send(SIGTERM)
        while try host.run("reload").status == 0 {}
        #expect(finder.preferred == finder.socket(ofInstance: 2))
        try self.reload(host)
        try second.untilLine(with: "reloaded")
        #expect(throws: ExitStatus.failed) { try self.reload(host, "--instance", "1") }
        try request.finish()
    }

    @Test func instances_are_found_on_ports_but_other_nodes_are_not() throws {
        let host = try SocketActivatedHost()
        func start(_ instance: Int, admin: Endpoint) throws -> RunningProgram {
            let socket = "unix:\(host.directory.path)/admin.sock"
            return try host.start(instance, host.configuration(instance).replacing(socket, with: admin.text))
        }
        // Instance 2 has the port that instance 4 would have.
        let instances = try [
            start(1, admin: self.port), start(3, admin: self.port), start(2, admin: self.port.forInstance(3)),
        ]
        let finder = self.finder(host)
        #expect(finder.running().map(\.endpoint) == [self.port, self.port.forInstance(3)])
        instances[0].send(SIGKILL)
        _ = instances[0].untilEnded()
        #expect(finder.preferred == self.port.forInstance(3))
        withExtendedLifetime(instances) {}
    }

    @Test func the_output_names_each_result() {
        var status = StatusReport()
        status.name = "lb-1"
        var report = HostReloadReport(instanceCount: 4)
        #expect(report.add(.success(.applied(status)), instance: 1) == [.output("lb-1: reloaded")])
        var pair = HostReloadReport(instanceCount: 2)
        _ = (1...2).map { pair.add(.success(.applied(status)), instance: $0) }
        #expect(pair.summary == [.output("reloaded all 2 instances of this host")])
        let timeout = AdminClientError.unreachable(address: "a", reason: "timed out")
        #expect(report.add(.failure(timeout), instance: 2) == [.error("apus: instance 2: \(timeout)")])
        #expect(report.failure == ExitStatus.unreachable)
        #expect(report.add(.success(.rejected(["bad"])), instance: 3).first == .error("bad"))
        let repeated = report.add(.success(.rejected(["bad"])), instance: 4)
        #expect(repeated == [.error("apus: instance 4 did not apply the configuration")])
        #expect(report.summary == [.error("apus: reloaded 1 of 4 instances of this host")])
        #expect(report.failure == ExitStatus.badConfiguration)
    }

    @Test func status_lists_problems_and_fails_only_with_check() throws {
        let host = try SocketActivatedHost()
        let instance = try host.start(1)
        defer { withExtendedLifetime(instance) {} }
        try host.waitForStatus(200, on: host.health)
        let healthy = try host.run("status --json --check")
        #expect(healthy.status == 0 && healthy.output.contains(#""problems":[]"#))
        try self.write("pools: 1", of: 1, on: host)
        #expect(try host.run("reload").status == 78)
        struct Document: Decodable {
            var name: String
            var problems: [[String: String]]
        }
        let listed = try host.run("status --json")
        let document = try JSONDecoder().decode(Document.self, from: Data(listed.output.utf8))
        #expect(listed.status == 0 && document.name == "lb-1")
        #expect(document.problems.map { [$0["kind"], $0["level"]] } == [["reload", "warning"]])
        #expect(document.problems.first?["text"]?.hasPrefix("lb-1 ") == true)
        #expect(
            try ["status", "status --check", "status --check --json"].map { try host.run($0).status } == [0, 1, 1]
        )
    }
}
