import FoundationEssentials
import TestTraits
import Testing

@testable import Harness

@Suite("Override persistence", .sockets)
struct OverridePersistenceTests {
    @Test(
        "the response waits until the override is on disk, and reports a write failure",
        arguments: ["", "\ncluster: {address: \"127.0.0.1:0\", insecure: true}"]
    )
    func responseWaitsForDisk(cluster: String) async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        for stateDirectory in [directory.path, "\(directory.path)/missing"] {
            let backend = try Backend.responding()
            let yaml = """
                listeners:
                  web: {address: "127.0.0.1:0", pool: main}
                admin: {address: "127.0.0.1:0"}
                pools: {main: {backends: [{name: b0, address: "\(backend.address)"}]}}
                node: {name: one, threads: 1, state_directory: \(stateDirectory)}\(cluster)
                """
            try await serve(yaml: yaml, stopping: [backend]) { node in
                try await node.untilReady()
                let response = try await node.put("/v1/pools/main/backends/b0", #"{"drain": true}"#)
                #expect(response.status == 200)
                let reason = #""not_kept":"\#(stateDirectory)/overrides-one.txt: open: No such file or directory""#
                #expect(response.text.contains(reason) == (stateDirectory != directory.path))
                #expect(response.text.contains("not_kept") == (stateDirectory != directory.path))
            }
        }
        let file = try String(contentsOfFile: "\(directory.path)/overrides-one.txt", encoding: .utf8)
        #expect(file.contains("\ndrain 1 "))
    }
}
