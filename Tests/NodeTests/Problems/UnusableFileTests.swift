import ApusConfiguration
import ConfigurationReader
import Glibc
import TestTraits
import Testing

@testable import Harness
@testable import Node

@Suite("An unusable file", .sockets) struct UnusableFileTests {
    private static let metric = #"apus_problems{kind="unusable_file",level="warning",pool=""}"#
    private static let login = "Authorization: Basic dXNlcjp3b3Jk"

    @Test(arguments: [
        "error_pages: {404: /missing.html}", "basic_auth: /missing",
        "jwt: {jwks_file: /missing, issuer: a, audience: a}",
    ])
    func onlyARoutesFileIsTolerated(key: String) {
        func loads(listener: String = "", route: String = "", isTolerant: Bool) -> Bool {
            var host = LocalMachineInfo()
            host.toleratesRouteFiles = isTolerant
            let yaml = "listeners: {web: {address: ':80', routes: [{respond: {status: 204}, \(route)}], \(listener)}}"
            let configuration = try? Configuration.load(
                yaml: yaml,
                file: "",
                host: host,
                checkRegex: { _ in nil },
                checkFile: { Node.validateFile($0, isStrict: false) }
            )
            return configuration != nil
        }
        #expect(loads(route: key, isTolerant: true))
        #expect(!loads(route: key, isTolerant: false) && !loads(listener: key, isTolerant: true))
    }

    @Test(.enabled(if: geteuid() == 0, "only root can give a link to another user"))
    func aPageIsNotReadThroughAnotherUsersLink() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let page = directory.path + "/404.html"
        try #require(try symlink(directory.write("key", "secret"), page) == 0 && lchown(page, 12_345, .max) == 0)
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", routes: [{error_pages: {404: \(page)}, respond: {status: 404}}]}}
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: yaml) { node in
            try await node.until(Self.metric, is: 1)
            #expect(try node.client().get("/").text != "secret")
            try #require(lchown(page, 0, .max) == 0)
            try await node.until(Self.metric, is: 0)
            #expect(try node.client().get("/").text == "secret")
        }
    }

    @Test func anAccessLogIsAProblemUntilItCanBeOpened() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", routes: [{respond: {status: 204}}]}}
            log: {access: \(directory.path)/logs/access.log}
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: yaml) { node in
            try await node.until(Self.metric, is: 1)
            try #require(mkdir(directory.path + "/logs", 0o700) == 0)
            try await node.until(Self.metric, is: 0)
        }
    }

    @Test func affectsOnlyItsRouteUntilItIsBack() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                routes:
                  - {match: {path: /page}, error_pages: {404: \(directory.path)/404.html}, respond: {status: 404}}
                  - {match: {path: /staff}, basic_auth: \(directory.path)/users, respond: {status: 204}}
                  - {match: {path: /api}, jwt: {jwks_file: /missing, issuer: a, audience: a}, respond: {status: 204}}
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: yaml) { node in
            let client = try node.client()
            #expect(try client.get("/page").status == 404 && client.get("/staff", Self.login).status == 401)
            #expect(try client.get("/api", "Authorization: Bearer a.b.c").status == 503)
            let repairable = yaml.replacing("jwt: {jwks_file: /missing, issuer: a, audience: a}, ", with: "")
            try await node.reload(repairable)
            try await node.until(Self.metric, is: 1)

            _ = try directory.write("404.html", "no ${path}")
            let users = try directory.write("users", "user:$apr1$gDIHyP4L$Ybc4HwRoYiGprTugGQeCQ.\n")
            try await node.until(Self.metric, is: 0)
            #expect(try client.get("/page").text == "no /page" && client.get("/staff", Self.login).status == 204)

            unlink(users)
            try await node.reload(repairable)
            #expect(try client.get("/staff", Self.login).status == 401)
        }
    }
}
