import HTTPWire

/// A header with a byte value, because values such as user names need not be UTF-8.
typealias RawHeader = (name: String, value: [UInt8])

/// The response header changes that a request collects in addition to those configured for its route.
struct PendingHeaderChanges {
    /// The header changes from the route's filters, or from the listener's filters if no route has matched yet.
    var filterChainChanges: HeaderEdits?
    private var appendedChanges: HeaderEdits?

    mutating func append(_ changes: HeaderEdits) { self.appendedChanges = changes.applied(after: self.appendedChanges) }

    mutating func prepend(_ changes: HeaderEdits) {
        self.appendedChanges = self.appendedChanges?.applied(after: changes) ?? changes
    }

    /// Returns the route's response header edits, followed by those that filters added for this request.
    func combinedEdits(after routeEdits: HeaderEdits?) -> HeaderEdits? {
        let edits: HeaderEdits? = self.filterChainChanges?.applied(after: routeEdits) ?? routeEdits
        return self.appendedChanges?.applied(after: edits) ?? edits
    }
}
