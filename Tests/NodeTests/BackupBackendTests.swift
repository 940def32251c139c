import TestTraits
import Testing

@testable import Harness

/// Backends that are used only when the rest of their pool fails.
@Suite("Backup backends of a node", .sockets)
struct BackupBackendTests {
    @Test("the first request that finds no primary backend goes to the backup, without a health check")
    func atOnce() async throws {
        let dead = try Backend.refusing()
        let (spare, last) = (try Backend.responding(RawResponse.ok("spare")), try Backend.responding())
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools:
              main:
                backends:
                  - {address: "\(last.address)", backup: 2}
                  - {address: "\(spare.address)", backup: true}
                  - "\(dead.address)"
            """
        try await serve(yaml: yaml, stopping: [dead, spare, last]) { node async throws in
            for _ in 0..<20 { #expect(try node.get().text == "spare") }
        }
    }

    @Test("a backup gets no traffic while a primary backend is up")
    func standsBack() async throws {
        let (first, spare) = (
            try Backend.responding(RawResponse.ok("first")), try Backend.responding(RawResponse.ok("spare"))
        )
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: [{address: "\(spare.address)", backup: true}, "\(first.address)"]}}
            """
        try await serve(yaml: yaml, stopping: [first, spare]) { node async throws in
            for _ in 0..<20 { #expect(try node.get().text == "first") }
        }
    }

    @Test("a backup gets no traffic just because its first check finishes earlier")
    func atTheStart() async throws {
        let spare = try Backend.responding(RawResponse.ok("spare"))
        let first = try Backend { connection in
            while let request = try connection.request() {
                if request.target != "/check" { try connection.send(RawResponse.ok("first")) }
            }
        }
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools:
              main:
                health_check: {path: /check, interval: 60s, timeout: 60s}
                backends: [{address: "\(spare.address)", backup: true}, "\(first.address)"]
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: yaml, stopping: [first, spare]) { node async throws in
            try await node.until(backend: spare.address, isUp: true)
            #expect(try await node.admin("/v1/pools").text.contains(#""state":"unchecked""#))
            for _ in 0..<20 { #expect(try node.get().text == "first") }
        }
    }
}
