import NIOHTTP1

/// A parsed query string, in which a repeated key has multiple values.
struct AdminQueryParameters {
    private var valuesByKey: [String: [String]] = [:]

    /// Parses a query such as `member=lb-1&pool=web`.
    ///
    /// Throws on invalid percent-encoding, and on unknown keys so that they are not silently ignored.
    init(_ text: String, keys: [String]) throws(ControlServerRouter.Rejection) {
        for part in text.split(separator: "&") {
            let pair = part.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard let key = AdminPathSegment.decoded(pair[0]),
                let value = AdminPathSegment.decoded(pair.count > 1 ? pair[1] : "")
            else {
                throw .init(.badRequest, "the query must be UTF-8, percent-encoded")
            }
            guard keys.contains(key) else {
                throw .init(
                    .badRequest,
                    "unknown key \"\(key.prefix(64))\"; known keys are \(keys.joined(separator: ", "))"
                )
            }
            valuesByKey[key, default: []].append(value)
        }
    }

    /// The first value of a key, or nil if it is missing or empty.
    subscript(key: String) -> String? { valuesByKey[key]?.first.flatMap { $0.isEmpty ? nil : $0 } }

    func allValues(_ key: String) -> [String] { valuesByKey[key] ?? [] }
}
