package import HTTPWire

/// The fields that a proof has brought, prepared once for all requests with that proof.
package final class ProvenLines: Sendable {
    package typealias Line = (name: String, value: [UInt8])

    package static let none = ProvenLines([])

    package let all: [Line]
    /// The same, as it is compared.
    fileprivate let values: [(name: FieldNames, value: [UInt8])]
    /// What puts them into a request.
    package let changes: HeadChanges
    /// The same for a request of which nothing else is changed.
    package let onlyChanges: RequestChanges

    package init(_ all: [Line]) {
        self.all = all
        self.values = all.map { (FieldNames([$0.name]), $0.value) }
        self.changes = HeadChanges(nil, dropping: all.map(\.name), adding: all)
        self.onlyChanges = RequestChanges(nil, followedBy: self.changes)
    }
}

/// The fields by which backends hear who a client is, as its request has them.
///
/// What clients write into such fields counts for nothing: before the client has proven who it is they are empty, afterwards they have
/// what the proof has brought. Confined to its event loop.
package final class ProvenFields {
    /// The names of which nothing counts that the client has sent.
    package let names: FieldNames
    /// What the proof has brought.
    package let lines: ProvenLines
    /// The names that are waited for; see ``isAsked(for:by:)``.
    private var awaited: FieldNames?
    private var isAsked = false

    /// The fields of these names, before anything is proven.
    package init(_ names: FieldNames) {
        self.names = names
        self.lines = .none
    }

    /// The same once a proof has brought what it can bring.
    ///
    /// - Parameters:
    ///   - former: The fields before; nil for none.
    ///   - names: All names that the proof may bring.
    ///   - lines: What it has brought.
    package init(_ former: ProvenFields?, proving names: FieldNames, _ lines: ProvenLines) {
        self.names = former?.names.union(names) ?? names
        self.lines = lines
    }

    /// Whether any value of a field satisfies a condition; nil for a field that has what the client has sent.
    func contains(_ name: UnsafeRawBufferPointer, where isWanted: (UnsafeRawBufferPointer) -> Bool) -> Bool? {
        if self.awaited?.contains(name) == true { self.isAsked = true }
        guard self.names.contains(name) else { return nil }
        return self.lines.values.contains { $0.name.contains(name) && $0.value.withUnsafeBytes(isWanted) }
    }

    /// Whether a closure looks for fields of some names, which the proof is yet to bring.
    func isAsked(for names: FieldNames, by look: () -> Void) -> Bool {
        (self.awaited, self.isAsked) = (names, false)
        look()
        self.awaited = nil
        return self.isAsked
    }
}
