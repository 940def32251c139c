package import ApusConfiguration

/// What came of a request for a list of backends.
package enum ListAnswer: Sendable {
    /// An answer over HTTP, whatever its status is; names of its fields are in lower case.
    case answer(status: Int, fields: [(name: String, value: String)], body: [UInt8])
    case failed(reason: String)
}

/// Sends a GET request for a list of backends with these fields.
package typealias ListFetch =
    @Sendable (_ list: Pool.RemoteList, _ fields: [(name: String, value: String)]) async -> ListAnswer

extension ListAnswer {
    /// By what a server recognizes the version of a list that this answer has; nil where it cannot.
    ///
    /// A list that was changed in the second in which it was fetched may change again in that second. Its time would then be the
    /// same, and so would the `ETag` that nginx makes of time and length.
    var version: (name: String, value: String)? {
        let changed = self["last-modified"]
        if let changed, changed == self["date"] { return nil }
        if let tag = self["etag"] { return ("If-None-Match", tag) }
        guard let changed, self["date"] != nil else { return nil }
        return ("If-Modified-Since", changed)
    }

    /// The first field of a name in lower case.
    subscript(name: String) -> String? {
        guard case .answer(_, let fields, _) = self else { return nil }
        return fields.first { $0.name == name }?.value
    }
}
