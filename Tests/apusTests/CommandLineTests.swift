import ApusConfiguration
import ArgumentParser
import Base
import TestTraits
import Testing

@testable import apus

@Suite("Command line parsing", .sockets, DedicatedThreadsTrait.cpuBound)
struct CommandLineTests {
    @Test(
        "POOL/BACKEND is parsed",
        arguments: [
            ("api/one", "api", "one"), ("api/10.0.0.1:80", "api", "10.0.0.1:80"),
            ("api/unix:/run/app.sock", "api", "unix:/run/app.sock"),
        ]
    )
    func target(text: String, pool: String, backend: String) throws {
        let target = try #require(BackendArgument(argument: text))
        #expect(target.pool == pool && target.backend == backend)
        #expect(target.description == text)
    }

    @Test("an incomplete POOL/BACKEND is rejected", arguments: ["", "api", "/one", "api/"])
    func noTarget(text: String) {
        #expect(BackendArgument(argument: text) == nil)
    }

    @Test(
        "valid command lines parse",
        arguments: [
            ["drain", "api/one"], ["drain", "api/one", "--wait", "--timeout", "5m", "--expires", "1h"],
            ["backend", "add", "web", "10.0.1.10:8000"], ["backend", "list", "--json"],
            ["backend", "add", "web", "[::1]:80", "--weight", "0", "--expires", "1m"],
            ["backend", "remove", "web", "b0", "--expires", "1h", "--admin", "127.0.0.1:9902"],
            ["undrain", "api/one"], ["weight", "api/one", "0"], ["weight", "api/one", "256", "--expires", "1h"],
            ["weight", "api/one", "--reset"], ["members", "--json"], ["members", "--check", "--json"],
            ["members", "forget", "lb-1"], ["members", "forget", "lb-1", "--admin", "127.0.0.1:9902"],
            ["status", "--token-file", "/etc/apus/other.token"],
            ["node", "drain"], ["node", "undrain"], ["keygen"],
            ["passwd", "alice"], ["passwd", "alice", "/etc/apus/users", "--cost", "12"],
            ["passwd", "--delete", "alice", "/etc/apus/users"],
            ["reload"], ["reload", "--admin", "127.0.0.1:9902"],
            ["check", "apus.yaml"], ["check", "-c", "apus.yaml"],
            ["check", "--config", "apus.yaml", "--allow-expired"],
            ["import", "nginx.conf"], ["import", "--from", "haproxy", "a.cfg", "b.cfg"], ["import", "-"],
            ["run", "apus.yaml"], ["run", "-c", "apus.yaml", "--instance", "2"],
            ["top", "--once"], ["top", "--seconds", "5"], ["top", "--admin", "unix:/run/apus/admin.sock"],
        ]
    )
    func valid(arguments: [String]) throws {
        _ = try Apus.parseAsRoot(arguments)
    }

    @Test("--admin is accepted at any position around a subcommand", arguments: [1, 2, 3])
    func addressBelow(position: Int) throws {
        var arguments = ["members", "forget", "lb-1"]
        arguments.insert(contentsOf: ["--admin", "127.0.0.1:9902"], at: position)
        let command = try #require(try Apus.parseAsRoot(arguments) as? MembersCommand.Forget)
        #expect(command.name == "lb-1" && command.admin.given == .ip("127.0.0.1", port: 9_902))
    }

    @Test(
        "nginx-style and HAProxy-style check flags become apus check",
        arguments: [
            (["-t"], ["check"]), (["-t", "-c", "a.yaml"], ["check", "a.yaml"]),
            (["-tc", "a.yaml"], ["check", "a.yaml"]),
            (["-c", "-f", "a.yaml"], ["check", "a.yaml"]), (["-c", "a.yaml"], ["check", "a.yaml"]),
            (["-c", "a.yaml", "-t"], ["check", "a.yaml"]), (["check", "-t", "a.yaml"], ["check", "a.yaml"]),
        ]
    )
    func check(written: [String], meant: [String]) {
        #expect(CheckCommand.translateNginxAndHAProxyFlags(in: written) == meant)
    }

    @Test(
        "other arguments are left unchanged",
        arguments: [
            [], ["-f", "a.yaml"], ["--help"], ["-h"], ["run", "-c", "a.yaml"], ["-c", "a", "b"], ["-t", "-x"],
        ]
    )
    func other(written: [String]) {
        #expect(CheckCommand.translateNginxAndHAProxyFlags(in: written) == written)
    }

    @Test(
        "invalid command lines exit with 64",
        arguments: [
            ["drain"], ["drain", "api"], ["drain", "api/one", "--timeout", "5m"],
            ["drain", "api/one", "--wait", "--timeout", "5"], ["drain", "api/one", "--expires", "0s"],
            ["backend", "add", "web"], ["backend", "add", "web", "a:1", "--weight", "257"],
            ["backend", "add", "", "a:1"], ["backend", "remove", "web"], ["backend", "remove", "web", ""],
            ["weight", "api/one"], ["weight", "api/one", "257"], ["weight", "api/one", "-1"],
            ["weight", "api/one", "1", "--reset"], ["weight", "api/one", "--reset", "--expires", "1h"],
            ["top", "--seconds", "0"], ["top", "--seconds", "5", "--once"], ["node", "stop"],
            ["reload", "apus.yaml"], ["members", "forget"], ["members", "forget", ""], ["members", "lb-1"],
            ["import"], ["import", "--from", "iis", "web.config"],
            ["check", "a.yaml", "b.yaml"], ["check", "a.yaml", "-c", "b.yaml"],
        ]
    )
    func invalid(arguments: [String]) {
        do {
            _ = try Apus.parseAsRoot(arguments)
            Issue.record("\(arguments) was taken")
        } catch {
            #expect(Apus.exitCode(for: error).rawValue == 64)
        }
    }

    @Test(
        "mistyped and renamed commands and those of other proxies get a hint",
        arguments: [
            ("validate a.yaml", "apus check"), ("-t -q", "apus check"), ("-c a.yaml -s reload", "apus reload"),
            ("check validate", nil), ("ban 192.0.2.1 --reason -v", nil), ("--help", nil),
            ("stauts", "'apus status'"), ("node drian --host", "'apus node drain'"), ("status", nil),
            ("page --port 9900", "is now 'apus dashboard'"), ("decisions list", "is now 'apus overrides'"),
            ("decisions take-back a/b", "'apus overrides remove'"), ("overrides take-back", "'apus overrides remove'"),
            ("help status", nil), ("rollout shop", nil), ("demo-nod", nil), ("frobnicate", nil),
        ]
    )
    func hints(line: String, command: String?) {
        let hint = CommandHint.hint(for: line.split(separator: " ").map(String.init))
        #expect(command.map { hint?.contains($0) == true } ?? (hint == nil))
    }

    @Test("the help groups commands, hides internal ones and mentions completions")
    func help() {
        let help = Apus.helpMessage(columns: 80)
        #expect(help.contains("MONITORING SUBCOMMANDS") && help.contains("--generate-completion-script"))
        #expect(!help.contains("prepare-pod") && !help.contains("demo-node"))
    }
}
