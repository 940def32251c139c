package import HTTPWire

/// The headers that tell backends who an authenticated client is, built once for all requests with the same credential.
package final class IdentityHeaderLines: Sendable {
    package typealias Line = (name: String, value: [UInt8])

    package static let none = IdentityHeaderLines([])

    package let headers: [Line]
    /// The header edits that add the authenticated user's identity headers to a request.
    package let headerEdits: HeaderEdits
    /// The identity header edits as ``UpstreamRequestChanges``, for requests that their route does not otherwise change.
    package let requestChanges: UpstreamRequestChanges

    package init(_ all: [Line]) {
        self.headers = all
        self.headerEdits = HeaderEdits(droppedNames: all.map(\.name), adding: all)
        self.requestChanges = UpstreamRequestChanges(nil, followedBy: self.headerEdits)
    }
}

/// A request's identity headers, which tell backends who the client is.
///
/// Client-supplied values are ignored: the headers are empty before authentication and hold its results afterwards.
/// Confined to one event loop.
package final class IdentityHeaders {
    /// The header names whose client-supplied values are ignored.
    package let ignoredClientHeaderNames: HeaderNameSet
    /// The headers set by authentication.
    package let lines: IdentityHeaderLines
    /// The identity header names being watched, to detect whether routing reads one before authentication has set it.
    private var headerNamesAwaitingAuth: HeaderNameSet?
    private var wasHeaderReadBeforeAuth = false

    /// Creates the identity headers of a request that is not yet authenticated, with no values set.
    package init(_ names: HeaderNameSet) {
        self.ignoredClientHeaderNames = names
        self.lines = .none
    }

    /// Records the identity headers for the backend after an authentication step.
    ///
    /// - Parameters:
    ///   - previous: The headers from an earlier step, if any.
    ///   - names: All header names that this authentication can set.
    ///   - lines: The headers that it did set.
    package init(
        _ previous: IdentityHeaders?,
        adding names: HeaderNameSet,
        _ lines: IdentityHeaderLines
    ) {
        self.ignoredClientHeaderNames = previous?.ignoredClientHeaderNames.union(names) ?? names
        self.lines = lines
    }

    /// Whether any value of a header satisfies `predicate`; nil if it is not an identity header.
    func hasValue(forHeader name: UnsafeRawBufferPointer, where predicate: (UnsafeRawBufferPointer) -> Bool) -> Bool? {
        if self.headerNamesAwaitingAuth?.contains(name) == true { self.wasHeaderReadBeforeAuth = true }
        guard self.ignoredClientHeaderNames.contains(name) else { return nil }
        return self.lines.headers.contains { line in
            line.name.withBytes { HeaderNameSet.areEquivalent($0, name) } && line.value.withUnsafeBytes(predicate)
        }
    }

    /// Runs `body` and returns whether it read any of the named headers, which authentication has yet to set.
    package func isAnyHeaderRead(among names: HeaderNameSet, during body: () -> Void) -> Bool {
        (self.headerNamesAwaitingAuth, self.wasHeaderReadBeforeAuth) = (names, false)
        body()
        self.headerNamesAwaitingAuth = nil
        return self.wasHeaderReadBeforeAuth
    }
}
