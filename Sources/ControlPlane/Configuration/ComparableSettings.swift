package import Base

/// The settings that members are expected to share, in a form that does not depend on how the files are written.
///
/// The node's own name and addresses are omitted. The entries have a placeholder for each secret.
package struct ComparableSettings: Sendable, Equatable {
    /// One key, or an item that has keys of its own, such as a pool or a route.
    package struct Entry: Sendable, Equatable, BinaryPackable {
        /// The 1-based position of the item that contains this entry, or 0 at the top level.
        package var parent: Int = 0
        /// The key path relative to the parent.
        package var key: String = ""
        package var value: String = ""
        /// Whether the value is text that must not be shown, such as a header value.
        package var isConfidential: Bool = false

        package init() {}

        package mutating func pack(_ packer: inout BinaryPacker) {
            packer.packInteger(&parent)
            packer.packString(&key)
            packer.packString(&value)
            packer.packBool(&isConfidential)
        }
    }

    /// The entries in a canonical order, each after its parent.
    package var entries: [Entry] = []
    /// The complete values of the entries that have a placeholder, by the entry's 1-based position.
    package var secretValues: [Int: String] = [:]

    package init() {}

    /// Always true: the entries only restate a configuration, and must not decide whether two of them are equal.
    package static func == (_: Self, _: Self) -> Bool { true }
}
