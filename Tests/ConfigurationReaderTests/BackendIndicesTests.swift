import Base
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("Backend indices in another list")
struct BackendIndicesTests {
    private func list(_ names: [Int]) -> [Pool.Backend] {
        names.map { Pool.Backend(name: "\($0)", address: .ip("10.0.0.1", port: 80), weight: 1) }
    }

    @Test(
        "a backend is found at any index",
        arguments: [
            ([1, 2, 3], [1, 2, 3]), ([], [1, 2]), ([1, 2], []), ([1, 2, 3], [0, 1, 2, 3, 4]), ([1, 2, 3, 4], [2, 4]),
            ([1, 2, 3], [3, 1, 2]), ([1, 2, 3, 4, 5, 6, 7, 8, 9], [9, 1, 8, 2]), ([1, 2, 3], [4, 5, 6]),
            ([1, 2, 3, 4, 5, 6, 7, 8], [7, 1, 2, 3, 8]),
        ] as [([Int], [Int])]
    )
    func findsIndices(before: [Int], after: [Int]) {
        #expect(list(after).indices(in: list(before)) == after.map { before.firstIndex(of: $0) })
    }

    @Test("backends are found in shuffled lists")
    func random() {
        var generator = SystemRandomNumberGenerator()
        for _ in 0..<500 {
            let before = Array((0..<20).shuffled(using: &generator).prefix(.random(in: 0...20, using: &generator)))
            let after = Array((0..<20).shuffled(using: &generator).prefix(.random(in: 0...20, using: &generator)))
            let findsIndices = list(after).indices(in: list(before))
            #expect(findsIndices == after.map { before.firstIndex(of: $0) }, "\(before) \(after)")
        }
    }
}
