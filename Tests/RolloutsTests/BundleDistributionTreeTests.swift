import Rollouts
import Testing

@Suite struct BundleDistributionTreeTests {
    private let names = (0..<100).map { "node-\($0)" }

    @Test("each of 100 nodes uploads to at most two, and all are within six hops of the origin")
    func shape() {
        let ways = names.map {
            BundleDistributionTree.ancestors(for: $0, origin: "node-57", participants: names.shuffled())
        }
        let asked = ways.filter { !$0.isEmpty }
        #expect(asked.count == 99 && asked.allSatisfy { $0.last == "node-57" && $0.count <= 6 })
        #expect(Dictionary(grouping: asked, by: \.[0]).values.map(\.count).max() == 2)
    }

    @Test("a new node fetches from other participants if the origin is gone")
    func withoutOrigin() {
        #expect(BundleDistributionTree.ancestors(for: "c", origin: nil, participants: ["a", "b"]) == ["a"])
    }
}
