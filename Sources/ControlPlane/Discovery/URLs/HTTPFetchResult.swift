package import ApusConfiguration

/// The result of an HTTP request for a backend list.
package enum HTTPFetchResult: Sendable {
    /// An HTTP response with any status.
    ///
    /// Header names are lowercase.
    case response(status: Int, headers: [(name: String, value: String)], body: [UInt8])
    case failed(reason: String)
}

/// Sends a GET request for a backend list with these headers.
package typealias BackendListFetchFunction =
    @Sendable (_ list: Pool.RemoteList, _ fields: [(name: String, value: String)]) async -> HTTPFetchResult

extension HTTPFetchResult {
    /// The If-None-Match or If-Modified-Since header for revalidating this response; nil without a reliable validator.
    ///
    /// If `Last-Modified` equals `Date`, the content may change again within that second without changing
    /// `Last-Modified` or nginx's time-based `ETag`.
    var conditionalHeader: (name: String, value: String)? {
        let changed = self["last-modified"]
        if let changed, changed == self["date"] { return nil }
        if let tag = self["etag"] { return ("If-None-Match", tag) }
        guard let changed, self["date"] != nil else { return nil }
        return ("If-Modified-Since", changed)
    }

    /// The first header with this lowercase name.
    package subscript(name: String) -> String? {
        guard case .response(_, let headers, _) = self else { return nil }
        return headers.first { $0.name == name }?.value
    }
}
