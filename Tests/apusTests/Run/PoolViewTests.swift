import Base
import FoundationEssentials
import Glibc
import TestTraits
import Testing

@testable import apus

@Suite("Pools in apus pools and apus top", .sockets, .timeLimit(.minutes(3)), DedicatedThreadsTrait.blocking)
struct PoolViewTests {
    private struct NoDirectory: Error {}

    @Test("both commands explain idle backends, list troubled pools first and show one pool")
    func commands() throws {
        guard let directory = PrivateTemporaryDirectory() else { throw NoDirectory() }
        let (file, socket) = ("\(directory.path)/apus.yaml", "unix:\(directory.path)/admin")
        let yaml = """
            node: {name: one, threads: 1, state_directory: \(directory.path)}
            admin: {address: "\(socket)"}
            drain: {notice: 0s, deadline: 1s}
            listeners: {web: {address: "127.0.0.1:0", routes: [{match: {path: /a}, pool: dead}, {pool: web}]}}
            pools:
              web:
                max_connections: 16
                backends: [{address: "127.0.0.1:1", max_connections: 8}, {address: "127.0.0.1:2", backup: true}]
              unused: {backends: ["127.0.0.1:3"]}
              dead: {backends: ["127.0.0.1:4"]}
            """
        try yaml.write(toFile: file, atomically: false, encoding: .utf8)
        let node = try RunningProgram(["run", file])
        try node.untilLine(with: "started")
        func output(_ arguments: [String], status: Int32 = 0) throws -> String {
            let command = try RunningProgram(arguments + ["--admin", socket])
            #expect(command.untilEnded() == status, "\(command.lines)")
            return command.lines.joined(separator: "\n")
        }
        _ = try output(["weight", "dead/127.0.0.1:4", "0"])
        for command in [["pools"], ["top", "--once"]] {
            let all = try output(command)
            let reasons = all.split(separator: "\n").compactMap {
                $0.split(separator: "no new traffic: ").dropFirst().first
            }
            #expect(reasons == ["weight 0", "backup", "no route"], "\(all)")
            let one = try output(command + ["web"])
            #expect(one.contains(" 0/8") && one.contains(" 0/16") && !one.contains("unused"), "\(one)")
            #expect(try output(command + ["we"], status: 1) == "apus: no pool is named we; apus pools lists them")
        }
        let json = try output(["pools", "web", "--json"])
        #expect(json.contains(#""idle_reason":"backup""#) && json.contains(#""max_connections":8"#), "\(json)")
        #expect(!json.contains("unused"))
        node.send(SIGTERM)
        #expect(node.untilEnded() == 0)
    }
}
