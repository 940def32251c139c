/// A large value that copies share until one of them changes it.
///
/// Thousands of generated routes and pools with equal settings then share one allocation and compare by pointer.
@usableFromInline
package struct CopyOnWrite<Value: Equatable & Sendable>: Equatable, @unchecked Sendable {
    /// The heap storage, which is mutated in place only while uniquely referenced.
    @usableFromInline
    package final class Box {
        @usableFromInline
        package var value: Value

        @inlinable
        init(_ value: Value) { self.value = value }
    }

    @usableFromInline
    package var box: Box

    package init(_ value: Value) { box = Box(value) }

    @inlinable
    package var value: Value {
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
