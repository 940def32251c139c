extension [Pool.Backend] {
    /// The number of neighbouring entries to scan for a backend before falling back to a lookup by name.
    private static var neighbourScanLimit: Int { 4 }

    /// Returns each backend's index in another list, matched by name, or nil if it is absent.
    ///
    /// The lists usually differ little, so neighbours are compared first and only the rest is looked up.
    package func indices(in other: [Pool.Backend]) -> [Int?] {
        var indices = [Int?](repeating: nil, count: count)
        var new: [Int] = []
        var passed: [Int] = []
        var next = 0
        for (index, backend) in enumerated() {
            let near = next..<Swift.min(next + Self.neighbourScanLimit, other.count)
            guard let found = near.first(where: { other[$0].name == backend.name }) else {
                new.append(index)
                continue
            }
            passed += next..<found
            indices[index] = found
            next = found + 1
        }
        passed += next..<Swift.max(next, other.count)
        guard !new.isEmpty, !passed.isEmpty else { return indices }
        let known = Dictionary(passed.map { (other[$0].name, $0) }, uniquingKeysWith: { first, _ in first })
        for index in new { indices[index] = known[self[index].name] }
        return indices
    }
}
