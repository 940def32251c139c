/// An error or warning in a fragment, addressed to the owner of its source object.
package struct FragmentError: Sendable, Hashable, CustomStringConvertible {
    /// The object, such as `container shop-web-1`.
    package var origin: String
    /// The key path within the fragment, such as `pools.web.timeouts`; empty for the whole fragment.
    package var path: String
    /// One line that states the problem and how to fix it.
    package var message: String
    /// Whether the object's pools and routes are still used.
    package var isWarning = false

    package init(origin: String, path: String, message: String, isWarning: Bool = false) {
        (self.origin, self.path, self.message, self.isWarning) = (origin, path, message, isWarning)
    }

    /// `ORIGIN: error: PATH: MESSAGE`, or with `warning`, in one line.
    package var description: String {
        "\(origin): \(isWarning ? "warning" : "error"): \(path.isEmpty ? "" : path + ": ")\(message)"
    }
}

/// A fragment error with the creation time of its source object, which determines the listing order.
struct SortableFragmentError: Equatable {
    var age: FragmentAge
    var diagnostic: FragmentError

    init(_ diagnostic: FragmentError, of fragment: ConfigurationFragment) {
        (age, self.diagnostic) = (fragment.ageSortKey, diagnostic)
    }
}
