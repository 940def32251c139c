/// A large value that copies share until one of them changes it.
///
/// Thousands of generated routes and pools with equal settings then share one allocation and compare by pointer.
@usableFromInline
package struct CopyOnWrite<Value: Equatable & Sendable>: Equatable, @unchecked Sendable {
    /// The heap storage, which is mutated in place only while uniquely referenced.
    @usableFromInline
    final class Box {
        @usableFromInline
        var value: Value

        @inlinable
        init(_ value: Value) { self.value = value }
    }

    @usableFromInline
    var box: Box

    init(_ value: Value) { box = Box(value) }

    @inlinable
    var value: Value {
        _read { yield box.value }
        _modify {
            if !isKnownUniquelyReferenced(&box) { box = Box(box.value) }
            yield &box.value
        }
    }

    /// Identifies the shared storage; valid as long as one of the copies exists.
    package var storageIdentifier: ObjectIdentifier { ObjectIdentifier(box) }

    @inlinable
    package static func == (one: Self, other: Self) -> Bool { one.box === other.box || one.value == other.value }
}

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
