import Base
import FoundationEssentials
import TestTraits
import Testing

@testable import apus

@Suite("apus check --upgrade", .sockets, .timeLimit(.minutes(3)), DedicatedThreadsTrait.blocking)
struct UpgradeCheckTests {
    private struct NoDirectory: Error {}

    private static func site(_ keys: String) -> String {
        """
        listeners:
          web:
            address: "127.0.0.1:0"
            jwt: {jwks_url: "https://127.0.0.1:1/keys", \(keys)}
            routes: [{respond: {status: 204}}]
        """
    }

    private func run(_ arguments: String...) throws -> (status: Int32, output: String) {
        let program = try RunningProgram(arguments)
        return (program.untilEnded(), program.lines.joined(separator: "\n"))
    }

    @Test("a step in an included file fails only the upgrade's check")
    func included() throws {
        guard let directory = PrivateTemporaryDirectory() else { throw NoDirectory() }
        let (file, site) = ("\(directory.path)/apus.yaml", "\(directory.path)/site.yaml")
        try "include: site.yaml".write(toFile: file, atomically: false, encoding: .utf8)
        try Self.site("").write(toFile: site, atomically: false, encoding: .utf8)
        #expect(try self.run("check", file) == (0, "\(file): OK"))
        let (status, output) = try self.run("check", "--upgrade", file)
        #expect(status == 1 && output.contains("site.yaml:4:") && output.contains("'audience'"), "\(output)")
        try Self.site("audience: api").write(toFile: site, atomically: false, encoding: .utf8)
        #expect(try self.run("check", "--upgrade", file) == (0, "\(file): OK"))
    }

    @Test("a step in the stored rollout is listed until a rollout takes it")
    func rolledOut() throws {
        guard let directory = PrivateTemporaryDirectory() else { throw NoDirectory() }
        let (file, site) = ("\(directory.path)/apus.yaml", "\(directory.path)/site.yaml")
        let socket = "unix:\(directory.path)/admin"
        let local = """
            node: {name: one, threads: 1, state_directory: "\(directory.path)"}
            admin: {address: "\(socket)"}
            drain: {notice: 0s, deadline: 1s}
            rollout: true
            """
        try local.write(toFile: file, atomically: false, encoding: .utf8)
        let node = try RunningProgram(["run", file])
        try node.untilLine(with: "started")
        for (keys, hasStep) in [("", true), ("audience: api", false)] {
            try Self.site(keys).write(toFile: site, atomically: false, encoding: .utf8)
            let rollout = try self.run("rollout", site, "--watch", "0s", "--admin", socket)
            try #require(rollout.status == 0, "\(rollout.output)")
            let (status, output) = try self.run("check", "--upgrade", file)
            #expect(status == (hasStep ? 1 : 0), "\(output)")
            #expect(output.contains(#/site\.yaml:4:.*'audience'.*apus rollout/#) == hasStep, "\(output)")
        }
    }
}
