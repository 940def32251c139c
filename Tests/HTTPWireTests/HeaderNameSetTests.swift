import TestSupport
import Testing

@testable import HTTPWire

@Suite struct HeaderNameSetTests {
    @Test func names_ignore_case_and_separator_spelling() {
        let long = String(repeating: "a-", count: 40) + "b"
        let names = HeaderNameSet(["Remote-User", "x_groups", long])
        for name in ["remote-user", "REMOTE_USER", "Remote_User", "X-Groups", "x_GROUPS", long, long.uppercased()] {
            #expect(withBytes(name) { names.contains($0) }, "\(name)")
        }
        for name in ["remote-users", "remote user", "x-group", "remote-user-", "", long + "b", long.dropLast() + "c"] {
            #expect(!withBytes(String(name)) { names.contains($0) }, "\(name)")
        }
        #expect(!withBytes("") { HeaderNameSet().contains($0) } && HeaderNameSet().isEmpty)
    }

    @Test func two_sets_are_joined() {
        let both = HeaderNameSet(["a"]).union(HeaderNameSet(["B"]))
        #expect(withBytes("b") { both.contains($0) } && withBytes("A") { both.contains($0) })
        #expect(withBytes("a") { HeaderNameSet().union(both).contains($0) && both.union(HeaderNameSet()).contains($0) })
    }

    @Test func only_set_counts_as_replacing_a_header() {
        let changes = UpstreamRequestChanges(
            headers: HeaderEdits(
                droppedNames: ["x-set", "x-removed"],
                lines: [("X-Set", "x-removed: 1"), ("x-added", "")]
            ),
            host: nil,
            path: nil
        )
        #expect(changes.replacesHeader("X-SET"))
        #expect(
            !changes.replacesHeader("x-removed") && !changes.replacesHeader("x-added") && !changes.replacesHeader("x")
        )
    }
}
