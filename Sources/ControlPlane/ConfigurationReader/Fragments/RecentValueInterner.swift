import ApusConfiguration

/// Interns recently parsed values, so that equal ones share memory.
struct RecentValueInterner<Value: Equatable & Sendable> {
    /// The number of recent values to keep.
    private static var capacity: Int { 32 }

    /// The interned values, most recently used first.
    private var values: [CopyOnWrite<Value>] = []

    /// Replaces a value with an equal, recently used one.
    mutating func intern(_ value: inout CopyOnWrite<Value>) {
        if let index = values.firstIndex(of: value) { value = values.remove(at: index) }
        values.insert(value, at: 0)
        if values.count > Self.capacity { values.removeLast() }
    }
}
