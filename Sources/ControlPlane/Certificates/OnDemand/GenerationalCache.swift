/// A bounded cache that drops the values that were not used for a whole generation.
package struct GenerationalCache<Key: Hashable, Value> {
    /// A lower capacity applies from the next insertion.
    package var capacity: Int
    private var current: [Key: Value] = [:]
    private var previous: [Key: Value] = [:]

    package init(capacity: Int) { self.capacity = capacity }

    package mutating func value(for key: Key) -> Value? {
        if let value = current[key] { return value }
        guard let value = previous.removeValue(forKey: key) else { return nil }
        insert(value, for: key)
        return value
    }

    package mutating func insert(_ value: Value, for key: Key) {
        if current.count >= capacity / 2 { startGeneration() }
        current[key] = value
    }

    mutating func startGeneration() { (previous, current) = (current, [:]) }
}

extension GenerationalCache: Sendable where Key: Sendable, Value: Sendable {}
