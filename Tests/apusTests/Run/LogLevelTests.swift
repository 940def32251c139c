import Base
import FoundationEssentials
import Glibc
import TestTraits
import Testing

@testable import apus

@Suite("Log level", .sockets, .timeLimit(.minutes(3)), DedicatedThreadsTrait.blocking)
struct LogLevelTests {
    private struct NoDirectory: Error {}

    @Test("a reload changes the log level")
    func reload() throws {
        guard let directory = PrivateTemporaryDirectory() else { throw NoDirectory() }
        let (file, socket) = ("\(directory.path)/apus.yaml", "unix:\(directory.path)/admin")
        func write(_ level: String) throws {
            let yaml = """
                node: {name: one, threads: 1, state_directory: \(directory.path)}
                admin: {address: "\(socket)"}
                drain: {notice: 0s, deadline: 1s}
                listeners: {web: {address: "127.0.0.1:0", pool: web}}
                pools: {web: {backends: ["127.0.0.1:1"]}}
                log: {level: \(level)}
                """
            try yaml.write(toFile: file, atomically: false, encoding: .utf8)
        }
        try write("info")
        let node = try RunningProgram(["run", file])
        try node.untilLine(with: "started")
        // The reload's log message already uses the new level.
        for level in ["error", "info"] {
            try write(level)
            let reload = try RunningProgram(["reload", "--admin", socket])
            #expect(reload.untilEnded() == 0, "\(reload.lines)")
        }
        node.send(SIGTERM)
        #expect(node.untilEnded() == 0)
        #expect(node.lines.count { $0.contains("reloaded") } == 1)
    }
}
