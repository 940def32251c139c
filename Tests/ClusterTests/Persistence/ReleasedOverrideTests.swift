import Gossip
import TestSupport
import TestTraits
import Testing

@testable import Cluster

@Suite("Overrides saved by earlier releases", .gossip)
struct ReleasedOverrideTests {
    @Test("saved overrides keep their meaning and are rewritten compatibly", arguments: Release.allCases)
    func reading(release: Release) throws {
        let (directory, file) = (try TestStateDirectory(), "overrides-Lone_node.1.txt")
        let text = try release.text(of: "kept/\(file)")
        try directory.write(file, text)
        let found = BackendOverrideFile(.override, in: directory.path, nodeName: "Lone_node.1").read()
        #expect(found.status == .read && found.contents.unknownLines == [])
        let lines = ValueSnapshot.lines(of: found.contents.overrides, at: "decisions")
        #expect(try release.missing(in: "kept/decisions.txt", from: lines) == [])
        #expect(String(decoding: found.contents.serialized(as: .override), as: UTF8.self) == text)
    }
}
