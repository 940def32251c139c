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

    @Test(
        "only the right token grants access",
        arguments: [ControlServerRouter.AccessLevel.command, .clientData, .rollout]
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
