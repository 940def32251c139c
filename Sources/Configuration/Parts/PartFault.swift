/// What is wrong with what an object outside of the file adds, for whoever made that object.
package struct PartFault: Sendable, Hashable, CustomStringConvertible {
    /// The object, such as `container shop-web-1`.
    package var origin: String
    /// The value's place in what it adds, such as `pools.web.timeouts`; empty for the whole.
    package var path: String
    /// What is wrong and how to mend it; one line.
    package var message: String
    /// Whether the object's pools and routes are used all the same.
    package var isWarning = false

    package init(origin: String, path: String, message: String, isWarning: Bool = false) {
        (self.origin, self.path, self.message, self.isWarning) = (origin, path, message, isWarning)
    }

    /// `ORIGIN: error: PATH: MESSAGE`, or with `warning`, in one line.
    package var description: String {
        "\(origin): \(isWarning ? "warning" : "error"): \(path.isEmpty ? "" : path + ": ")\(message)"
    }
}

/// A fault, with the age of its object, by which faults are listed.
struct AgedFault: Equatable {
    var age: PartAge
    var fault: PartFault

    init(_ fault: PartFault, of part: ConfigurationPart) { (age, self.fault) = (part.age, fault) }
}
