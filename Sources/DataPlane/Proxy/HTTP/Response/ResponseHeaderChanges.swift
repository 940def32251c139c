import HTTPWire

/// A header with a byte value, because values such as user names need not be UTF-8.
typealias RawHeader = (name: String, value: [UInt8])

/// Headers to remove from one response, and headers to add to it.
struct ResponseHeaderChanges {
    var removedNames: [String] = []
    var addedHeaders: [RawHeader] = []

    /// Returns the header changes of `earlier` followed by this value's changes.
    func appliedAfter(_ earlier: Self?) -> Self {
        guard let earlier else { return self }
        return Self(
            removedNames: earlier.removedNames + self.removedNames,
            addedHeaders: earlier.addedHeaders + self.addedHeaders
        )
    }
}

/// The response header changes that a request collects in addition to those configured for its route.
struct PendingHeaderChanges {
    /// The header changes from the route's filters, or from the listener's filters if no route has matched yet.
    var filterChainChanges: ResponseHeaderChanges?
    private var appendedChanges: ResponseHeaderChanges?

    mutating func append(_ changes: ResponseHeaderChanges) {
        self.appendedChanges = changes.appliedAfter(self.appendedChanges)
    }

    mutating func prepend(_ changes: ResponseHeaderChanges) {
        self.appendedChanges = self.appendedChanges?.appliedAfter(changes) ?? changes
    }

    /// Returns the route's response header edits, followed by those that filters added for this request.
    func combinedEdits(after routeEdits: HeaderEdits?) -> HeaderEdits? {
        guard let changes = self.appendedChanges?.appliedAfter(self.filterChainChanges) ?? self.filterChainChanges
        else { return routeEdits }
        return HeaderEdits(routeEdits, dropping: changes.removedNames, adding: changes.addedHeaders)
    }
}
