/// The sort key of configuration fragments: by creation time, oldest first, then by source object name.
package struct ConfigFragmentAgeSortKey: Comparable, Sendable {
    package var createdAtUnixSeconds: Int
    var origin: String

    package init(createdAtUnixSeconds: Int, origin: String) {
        self.createdAtUnixSeconds = createdAtUnixSeconds
        self.origin = origin
    }

    package static func < (one: Self, other: Self) -> Bool {
        (one.createdAtUnixSeconds, one.origin) < (other.createdAtUnixSeconds, other.origin)
    }
}
