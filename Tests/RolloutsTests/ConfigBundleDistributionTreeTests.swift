import Rollouts
import Testing

@Suite struct ConfigBundleDistributionTreeTests {
    private let names = (0..<100).map { "node-\($0)" }

    @Test("each of 100 nodes uploads to at most two, and all are within six hops of the origin")
    func shape() {
        let ways = names.map {
            ConfigBundleDistributionTree.ancestors(ofNode: $0, originNode: "node-57", participants: names.shuffled())
        }
        let nonEmptyPaths = ways.filter { !$0.isEmpty }
        #expect(nonEmptyPaths.count == 99 && nonEmptyPaths.allSatisfy { $0.last == "node-57" && $0.count <= 6 })
        #expect(Dictionary(grouping: nonEmptyPaths, by: \.[0]).values.map(\.count).max() == 2)
    }

    @Test("a new node fetches from other participants if the origin is gone")
    func withoutOrigin() {
        #expect(
            ConfigBundleDistributionTree.ancestors(ofNode: "c", originNode: nil, participants: ["a", "b"]) == ["a"]
        )
    }
}
