import Base
import FoundationEssentials
import Glibc
import TestTraits
import Testing

@testable import apus

@Suite(
    "State without a state_directory",
    .enabled(
        if: access("/var/lib/apus", W_OK) != 0 || access("/var/lib/apus/configuration-path", F_OK) == 0,
        "the test would take over /var/lib/apus, which exists but belongs to no configuration file"
    ),
    .sockets,
    .timeLimit(.minutes(3)),
    DedicatedThreadsTrait.blocking
)
struct DefaultStateTests {
    private struct NoDirectory: Error {}

    @Test("a ban survives a reload and a restart, and does not reach the node of another file")
    func restart() throws {
        guard let directory = PrivateTemporaryDirectory() else { throw NoDirectory() }
        let root: String = directory.path
        func run(_ name: String, _ commands: [[String]]) throws -> String {
            try """
            node: {threads: 1}
            admin: {address: "unix:\(root)/admin"}
            drain: {notice: 0s, deadline: 1s}
            listeners: {web: {address: "127.0.0.1:0", routes: [{respond: {status: 200}}]}}
            """.write(toFile: "\(root)/\(name)", atomically: false, encoding: .utf8)
            let node = try RunningProgram(["run", "\(root)/\(name)"], environment: ["XDG_STATE_HOME=\(root)"])
            try node.untilLine(with: "started")
            var output: String = ""
            for words in commands {
                let command = try RunningProgram(words + ["--admin", "unix:\(root)/admin"])
                #expect(command.untilEnded() == 0, "\(command.lines)")
                output += command.lines.joined()
            }
            node.send(SIGTERM)
            #expect(node.untilEnded() == 0)
            return output
        }
        #expect(try !run("a.yaml", [["reload"], ["ban", "192.0.2.7"]]).contains("restart"))
        #expect(try !run("b.yaml", [["bans"]]).contains("192.0.2.7"))
        #expect(try run("a.yaml", [["bans"]]).contains("192.0.2.7"))
        _ = consume directory
    }
}
