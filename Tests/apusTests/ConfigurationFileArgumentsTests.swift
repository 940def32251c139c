import ApusConfiguration
import Base
import ConfigurationReader
import FoundationEssentials
import Glibc
import Node
import TestTraits
import Testing

@testable import apus

@Suite("Loading the configuration file from the host", .sockets, DedicatedThreadsTrait.cpuBound)
struct ConfigurationFileArgumentsTests {
    /// Writes files to a directory and loads its `apus.yaml`.
    private func load(_ files: [String: String], in directory: borrowing PrivateTemporaryDirectory) throws
        -> Configuration
    {
        for (name, text) in files {
            try text.write(toFile: "\(directory.path)/\(name)", atomically: false, encoding: .utf8)
        }
        return try ConfigurationFileArguments.load(path: "\(directory.path)/apus.yaml") { Issue.record("\($0)") }
    }

    private struct NoDirectory: Error {}

    private static func directory() throws -> PrivateTemporaryDirectory {
        guard let directory = PrivateTemporaryDirectory() else { throw NoDirectory() }
        return directory
    }

    private static func pool(_ name: String) -> String { "pools: {\(name): {backends: \"10.0.0.1:80\"}}\n" }

    @Test("includes are resolved relative to the file, in order, and reread on each load")
    func includes() throws {
        let directory = try Self.directory()
        let files = [
            "apus.yaml": "include: part-*.yaml\nlisteners: {web: {address: \"127.0.0.1:0\", pool: a}}\n",
            "part-2.yaml": Self.pool("b"), "part-1.yaml": Self.pool("a"), ".part-0.yaml": "no YAML: [",
        ]
        let first = try load(files, in: directory)
        let changed = try load(["part-2.yaml": Self.pool("c")], in: directory)
        let grown = try load(["part-3.yaml": Self.pool("d")], in: directory)
        #expect(first.pools.map(\.name) == ["a", "b"])
        #expect(changed.pools.map(\.name) == ["a", "c"])
        #expect(grown.pools.map(\.name) == ["a", "c", "d"])
    }

    @Test("apus run suggests --listen and --to only if the default file is missing")
    func missingDefault() throws {
        let directory = try Self.directory()
        let path = directory.path + "/apus.yaml"
        let error = try #require(RunCommand.missingFileError(at: path))
        #expect(error.hasPrefix("\(path): error: does not exist") && error.contains("--listen :8080 --to"))
        try "".write(toFile: path, atomically: false, encoding: .utf8)
        #expect(RunCommand.missingFileError(at: path) == nil)
        _ = consume directory
    }

    @Test("the error for an unreadable file has a remedy")
    func unreadable() {
        let error = #expect(throws: InvalidConfigurationError.self) {
            try ConfigurationFileArguments.load(path: "/nonexistent/apus.yaml") { Issue.record("\($0)") }
        }
        #expect(error?.messages.first?.contains("No such file or directory; name a configuration file") == true)
    }

    @Test("a symlink and its target count as one file")
    func links() throws {
        let directory = try Self.directory()
        let isLinked = symlink("apus.yaml", "\(directory.path)/part-1.yaml") == 0
        try #require(isLinked)
        let text = "include: part-*.yaml\nlisteners: {web: {address: \"127.0.0.1:0\", pool: a}}\n" + Self.pool("a")
        do {
            _ = try load(["apus.yaml": text], in: directory)
            Issue.record("a circle was read")
        } catch let error as InvalidConfigurationError {
            #expect(error.messages.count == 1)
            #expect(error.messages.first?.contains("part-1.yaml is the main configuration file") == true)
        }
    }

    @Test(
        "another proxy's configuration is detected, and apus import is suggested",
        arguments: [
            ("events {}\nhttp { server { listen 80; } }\n", "nginx"), ("frontend web\n  bind :80\n", "haproxy"),
            ("static_resources:\n  listeners: []\n", "envoy"), ("listeners\n  web: {address: \"[::]:80\"}\n", nil),
            ("{\"listeners\": {\n", nil), ("listeners:\n  web: {\n", nil), ("# server {\npools: 1\n", nil),
        ]
    )
    func foreign(text: String, program: String?) throws {
        let directory = try Self.directory()
        do {
            _ = try load(["apus.yaml": text], in: directory)
            Issue.record("it was read")
        } catch let error as InvalidConfigurationError {
            let line = try #require(error.messages.first)
            #expect(line.contains("`apus import ") == (program != nil), "\(line)")
            #expect(!line.contains(">apus.yaml"), "the suggested command would erase its input")
            if let program { #expect(line.contains(":1:1: error: is for \(program), not for Apus")) }
        }
    }

    @Test(
        "an invalid listener does not cause an error about missing pools",
        arguments: ["localhost:80", "0.0.0.0:65536"]
    )
    func invalidListener(address: String) throws {
        let directory = try Self.directory()
        let text = "listeners: {web: {address: '\(address)', routes: [{respond: {status: 200}}]}}"
        do {
            _ = try load(["apus.yaml": text], in: directory)
            Issue.record("the address was accepted")
        } catch let error as InvalidConfigurationError {
            #expect(error.messages.map { $0.contains("listeners.web.address") } == [true])
        }
    }

    @Test(
        "unusable paths of logs and Unix sockets cause warnings",
        arguments: [
            ("/new", nil), ("/missing/new", "No such file"), ("", "Is a directory"),
            ("/apus.yaml/new", "Not a directory"),
        ]
    )
    func unusablePaths(suffix: String, problem: String?) throws {
        let directory = try Self.directory()
        let (file, path) = (directory.path + "/apus.yaml", directory.path + suffix)
        let text = """
            listeners: {web: {address: 'unix:\(path)', routes: [{respond: {status: 200}}]}}
            admin: {address: 'unix:/run/apus/admin.sock'}
            log: {access: '\(path)'}
            """
        try text.write(toFile: file, atomically: false, encoding: .utf8)
        var (host, warnings) = (LocalMachineInfo(), [String]())
        let unit = SystemdServiceUnit(in: [Manual.root.appending(path: "Packaging/systemd").path])
        host.checkPathWritable = {
            HostConfigurationEnvironment.writeAccessError(forFile: $0, units: $0.hasPrefix("/run/apus/") ? [unit] : [])
        }
        _ = try ConfigurationFileArguments.load(path: file, hostContext: host) { warnings.append($0) }
        #expect(warnings.map { $0.contains("\(path): \(problem ?? "")") } == (problem == nil ? [] : [true, true]))
    }

    @Test("a log behind an untrusted link gets a warning with the remedy", arguments: [true, false])
    func logBehindLink(isUntrusted: Bool) throws {
        let directory = try Self.directory()
        let file = directory.path + "/apus.yaml"
        let text = "listeners: {web: {address: '127.0.0.1:0', routes: [{respond: {status: 200}}]}}\nlog: {access: /a}"
        try text.write(toFile: file, atomically: false, encoding: .utf8)
        var (host, warnings) = (LocalMachineInfo(), [String]())
        host.hasUntrustedLink = { isUntrusted && $0 == "/a" }
        _ = try ConfigurationFileArguments.load(path: file, hostContext: host) { warnings.append($0) }
        #expect(warnings.map { $0.contains("chown --no-dereference") } == (isUntrusted ? [true] : []))
    }

    @Test("values are interpolated from files and environment variables")
    func texts() throws {
        let directory = try Self.directory()
        let route = "{pool: a, request_headers: {set: {x-a: \"${file:token}\", x-b: \"${env:PATH}\"}}}"
        let text = "listeners: {web: {address: \"127.0.0.1:0\", routes: \(route)}}\n" + Self.pool("a")
        let headers = try load(["apus.yaml": text, "token": "secret\n"], in: directory).listeners[0].routes[0]
            .requestHeaders
        let path = try #require(getenv("PATH"))
        #expect(headers.set.map(\.value) == ["secret", String(cString: path)])
    }

    @Test("a FIFO without a writer is an error and does not block")
    func pipeWithoutWriter() throws {
        let directory = try Self.directory()
        let isMade = mkfifo("\(directory.path)/part-1.yaml", 0o600) == 0
        try #require(isMade)
        do {
            _ = try load(["apus.yaml": "include: part-*.yaml\n" + Self.pool("a")], in: directory)
            Issue.record("a pipe without content was read")
        } catch let error as InvalidConfigurationError {
            #expect(error.messages.contains { $0.contains("it is a pipe with no writer") })
        }
    }

    @Test("a directory is rejected, and the error suggests a file in it")
    func directory() throws {
        let directory = try Self.directory()
        let path = directory.path
        #expect(
            throws: InvalidConfigurationError([
                "\(path):1:1: error: is a directory; name a file, such as \(path)/apus.yaml"
            ])
        ) {
            try ConfigurationFileArguments.load(path: path) { _ in }
        }
    }

    @Test("a missing PEM file is one error, although it should hold a certificate and a key")
    func missingPEM() throws {
        let directory = try Self.directory()
        let listener = "{address: '127.0.0.1:0', pool: a, tls: {certificates: [\(directory.path)/none.pem]}}"
        do {
            _ = try load(["apus.yaml": "listeners: {web: \(listener)}\n" + Self.pool("a")], in: directory)
            Issue.record("the configuration was accepted")
        } catch let error as InvalidConfigurationError {
            #expect(error.messages.count == 1)
        }
    }
}
