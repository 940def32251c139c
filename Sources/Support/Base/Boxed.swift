/// Stores a large optional value on the heap, copy-on-write, so that it takes 8 bytes inline.
///
/// Use it for rarely set properties of structs with thousands of instances.
@propertyWrapper
@usableFromInline
package struct Boxed<Value> {
    @usableFromInline
    final class Box {
        @usableFromInline
        var value: Optional<Value>

        @inlinable
        init(_ value: Value) { self.value = value }
    }

    /// The heap storage, or nil if there is no value.
    ///
    /// The type is spelled `Optional` here and in `Box`, because `?` implies a default value of nil, which would cost
    /// other modules a function call.
    @usableFromInline
    var box: Optional<Box>

    @inlinable
    package init(wrappedValue: Value?) { box = wrappedValue.map(Box.init) }

    @inlinable
    package var wrappedValue: Value? {
        get { box?.value }
        set { box = newValue.map(Box.init) }
        _modify {
            if isKnownUniquelyReferenced(&box), let own = box {
                defer { if own.value == nil { box = nil } }
                yield &own.value
            } else {
                var value = box?.value
                defer { box = value.map(Box.init) }
                yield &value
            }
        }
    }
}

// Thread-safe because the heap storage is mutated only while it is uniquely referenced.
extension Boxed: @unchecked Sendable where Value: Sendable {}

extension Boxed: Equatable where Value: Equatable {
    @inlinable
    package static func == (one: Self, other: Self) -> Bool {
        one.box === other.box || one.wrappedValue == other.wrappedValue
    }
}
