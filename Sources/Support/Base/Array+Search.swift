extension Array {
    /// Binary-searches for the first element that satisfies a predicate, returning `count` if none does.
    ///
    /// All later elements must satisfy it too.
    @inlinable
    package func partitionPoint(where predicate: (Element) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if predicate(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
