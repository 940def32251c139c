import ApusConfiguration
import Base
import Glibc
import NIOHTTP1
import Testing

@testable import Control

@Suite("The token of the user who started a node")
struct OwnerTokenTests {
    private struct NoDirectory: Error {}
    private let endpoint = Endpoint.ip("127.0.0.1", port: 9901)

    @Test("the token is found only for its address, and only while its node runs")
    func lifetime() throws {
        guard let directory = PrivateTemporaryDirectory() else { throw NoDirectory() }
        let path = directory.path
        var files = ["old", "new"].map { OwnerToken($0, for: endpoint, in: path) }
        files.removeFirst()
        #expect(OwnerToken.read(for: endpoint, in: path) == "new")
        #expect(OwnerToken.read(for: .ip("127.0.0.2", port: 9901), in: path) == nil)
        files.removeFirst()
        #expect(OwnerToken.read(for: endpoint, in: path) == nil)
    }

    @Test("the directory is locked against systemd-tmpfiles")
    func cleanup() throws {
        guard let directory = PrivateTemporaryDirectory() else { throw NoDirectory() }
        let cleaner = open(directory.path, O_RDONLY | O_CLOEXEC)
        defer { close(cleaner) }
        let token = OwnerToken("a", for: endpoint, in: directory.path)
        withExtendedLifetime(token) { #expect(flock(cleaner, LOCK_EX | LOCK_NB) == -1) }
    }

    @Test("a link or a directory that others can enter is not used")
    func unsafeDirectories() throws {
        guard let directory = PrivateTemporaryDirectory() else { throw NoDirectory() }
        let path = directory.path
        try #require(symlink(path, path + "/link") == 0)
        #expect(OwnerToken("a", for: endpoint, in: path + "/link") == nil)
        try #require(chmod(path, 0o755) == 0)
        #expect(OwnerToken("a", for: endpoint, in: path) == nil)
    }

    @Test("a directory whose name is taken gets one private substitute")
    func takenName() throws {
        guard let directory = PrivateTemporaryDirectory() else { throw NoDirectory() }
        let taken = directory.path + "/apus"
        try #require(mkdir(taken, 0o755) == 0 && chmod(taken, 0o755) == 0)
        for token in ["first", "second"] {
            let file = OwnerToken.write(token, for: endpoint, preferring: taken)
            withExtendedLifetime(file) { #expect(OwnerToken.read(for: endpoint, preferring: taken) == token) }
        }
        #expect(FileOperations.entryNames(in: directory.path).count { $0.hasPrefix("apus.") } == 1)
        #expect(!FileOperations.entryNames(in: taken).contains { $0.hasSuffix(".token") })
    }

    @Test("deleted files are written again", .timeLimit(.minutes(1)))
    func deletedFiles() async throws {
        try await ServerHarness.with(ServerHarness.admin()) { address in
            let token = try #require(OwnerToken.read(for: address))
            guard case .ip(_, let port) = address else { throw NoDirectory() }
            for directory in OwnerToken.directories() {
                let names = FileOperations.entryNames(in: directory).filter { $0.hasSuffix("-\(port).token") }
                #expect(names.count { unlink("\(directory)/\($0)") == 0 } > 0)
            }
            while OwnerToken.read(for: address) == nil { try await Task.sleep(for: .milliseconds(50)) }
            #expect(OwnerToken.read(for: address) == token)
        }
    }

    @Test("a token is not read through a link, or from another user's directory")
    func foreignFiles() throws {
        guard let directory = PrivateTemporaryDirectory() else { throw NoDirectory() }
        let (path, token) = (directory.path, OwnerToken("a", for: endpoint, in: directory.path))
        defer { withExtendedLifetime(token) {} }
        #expect(OwnerToken.read(for: endpoint, in: path, of: geteuid() + 1) == nil)
        let name = try #require(FileOperations.entryNames(in: path).first { $0.hasSuffix(".token") })
        try #require(rename("\(path)/\(name)", "\(path)/moved") == 0 && symlink("moved", "\(path)/\(name)") == 0)
        #expect(OwnerToken.read(for: endpoint, in: path) == nil)
    }

    @Test("each directory has a copy, and no other host's address has the token")
    func copies() async throws {
        try await ServerHarness.with(ServerHarness.admin()) { address in
            let token = try #require(OwnerToken.read(for: address))
            #expect(OwnerToken.directories().map { OwnerToken.read(for: address, in: $0) } == [token, token])
            #expect(LocalTCPListener(accepting: address)?.user == geteuid())
            guard case .ip(_, let port) = address else { return }
            #expect(OwnerToken.address(named: .host("localhost", port: port)) == address)
            #expect(OwnerToken.read(for: .ip("192.0.2.1", port: port)) == nil)
        }
    }

    @Test(
        "only the right token grants access",
        arguments: [ControlServerRouter.AccessLevel.basicCommand, .command, .clientData, .rollout]
    )
    func access(level: ControlServerRouter.AccessLevel) throws {
        let policy = AdminAccessPolicy(at: endpoint, accessSettings: .init(), tokens: nil)
        for token in [try #require(policy.ownerToken), "", AdminTokens.randomToken()] {
            let request = ControlRequest(
                HTTPRequestHead(
                    version: .http1_1,
                    method: .GET,
                    uri: "/",
                    headers: ["Authorization": "Bearer \(token)"]
                )
            )
            let isAllowed = (try? policy.authorize(request, for: level)) != nil
            #expect(isAllowed == (token == policy.ownerToken))
            #expect(policy.mayRevealClientData(to: request) == isAllowed)
        }
    }

    @Test("a read-only port has no such token")
    func readOnly() {
        var access = Configuration.AdminAccess()
        access.commandPolicy = .socket
        #expect(AdminAccessPolicy(at: endpoint, accessSettings: access, tokens: nil).ownerToken == nil)
    }
}
