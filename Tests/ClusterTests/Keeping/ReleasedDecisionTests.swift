import Gossip
import TestSupport
import Testing

@testable import Cluster

@Suite("Overrides saved by earlier releases")
struct ReleasedOverrideTests {
    @Test("saved overrides keep their meaning and are rewritten compatibly", arguments: Release.allCases)
    func reading(release: Release) throws {
        let (folder, file) = (try TestStateDirectory(), "overrides-Lone_node.1.txt")
        let text = try release.text(of: "kept/\(file)")
        try folder.write(file, text)
        let found = OverrideFile(.override, in: folder.path, nodeName: "Lone_node.1").read(isHeir: false)
        #expect(found.own == .read && found.text.otherLines == [])
        let lines = ValueSnapshot.lines(of: found.text.decisions, at: "decisions")
        #expect(try release.missing(in: "kept/decisions.txt", from: lines) == [])
        #expect(String(decoding: found.text.bytes(.override), as: UTF8.self) == text)
    }
}
