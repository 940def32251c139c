import Base
import Caching
import HTTPWire

/// The body of `POST /v1/purge`.
package struct PurgeRequest: Sendable, Encodable {
    package struct Invalid: Error {
        package let message: String
    }

    enum CodingKeys: String, CodingKey, CaseIterable { case urls, prefixes, tags, all }

    /// The most URLs, prefixes and tags in one request.
    static let maxCount: Int = 1_000

    var urls: [String]
    var prefixes: [String]
    var tags: [String]
    var all: Bool

    package init(urls: [String], prefixes: [String], tags: [String], all: Bool) {
        (self.urls, self.prefixes, self.tags, self.all) = (urls, prefixes, tags, all)
    }

    /// Throws if a node would reject the request.
    package func validate() throws(Invalid) {
        _ = try keys()
        guard (try? JSONDocumentCodec.encode(self))?.count ?? 0 > ControlServerLimits.maxBodySize else { return }
        throw Invalid(message: "a purge takes at most \(ControlServerLimits.maxBodySize) bytes; split the list")
    }

    /// Validates the whole request, and returns the keys to purge.
    func keys() throws(Invalid) -> [PurgeKey] {
        let count: Int = urls.count + prefixes.count + tags.count
        guard count > 0 || all else { throw Invalid(message: "nothing to purge: give a URL, a prefix, a tag or all") }
        guard count <= Self.maxCount else {
            throw Invalid(
                message: "a purge takes at most \(Self.maxCount) URLs, prefixes and tags, got \(count); split the list"
            )
        }
        var keys: [PurgeKey] = []
        for url in urls {
            let (host, target) = try Self.split(url)
            keys.append(.url(host: host, target: target))
        }
        for prefix in prefixes {
            let (host, target) = try Self.split(prefix)
            keys.append(.prefix(host: host, target: target))
        }
        for tag in tags {
            // A tag that is copied from its header still has the quotes.
            if let unquoted = CacheGroups.parse(tag), unquoted.count == 1 { keys.append(.tag(unquoted[0])) }
            guard !tag.isEmpty, CacheGroups.isValid(tag) else {
                throw Invalid(
                    message:
                        "invalid tag \(Self.quoted(tag)): use 1 to \(CacheGroups.maxLength) printable ASCII characters"
                )
            }
            keys.append(.tag(tag))
        }
        return all ? [.all] : keys
    }

    /// The arguments that are valid, but probably do not purge what was meant.
    package var warnings: [String] {
        guard !all else {
            let hasOthers: Bool = !(urls + prefixes + tags).isEmpty
            return hasOthers ? ["'all' purges every host, whatever else is named; to purge one site, use a prefix"] : []
        }
        func isInvisible(_ scalar: Unicode.Scalar) -> Bool {
            scalar.properties.isWhitespace || scalar.properties.isDefaultIgnorableCodePoint
        }
        var warnings: [String] = []
        for url in urls + prefixes where url.unicodeScalars.contains(where: isInvisible) {
            warnings.append("URL \(Self.quoted(url)) contains a Unicode space or an invisible character; type it again")
        }
        for tag in tags where tag.contains(where: { $0 == "*" || $0 == "," }) {
            warnings.append("tag \(Self.quoted(tag)) is neither a pattern nor a list; name each tag separately")
        }
        return warnings
    }

    /// A short description without queries, which may hold secrets.
    package var summary: String {
        guard !all else { return "everything" }
        let names: [String] =
            (urls + prefixes.map { "prefix \($0)" }).map { $0.components(separatedByASCII: "?")[0] }
            + tags.map { "tag \($0)" }
        return names.prefix(3).map { TextSanitizer.sanitize($0, maxBytes: 200) }.joined(separator: ", ")
            + (names.count > 3 ? " and \(names.count - 3) more" : "")
    }

    private static func split(_ url: String) throws(Invalid) -> (host: String, target: String) {
        func invalid(_ remedy: String) -> Invalid { Invalid(message: "invalid URL \(quoted(url)): \(remedy)") }
        guard let scheme = ["http://", "https://"].first(where: { url.lowercased().utf8.starts(with: $0.utf8) }) else {
            throw invalid("write it in full, such as https://shop.example/prices")
        }
        guard url.utf8.allSatisfy({ $0 > 0x20 && $0 != 0x7F }) else {
            throw invalid("percent-encode spaces and control characters")
        }
        let rest: [UInt8] = Array(url.utf8.dropFirst(scheme.count))
        let authority: ArraySlice<UInt8> = rest.prefix { !"/?#".utf8.contains($0) }
        let (host, target) = (
            String(decoding: authority, as: UTF8.self), String(decoding: rest[authority.endIndex...], as: UTF8.self)
        )
        guard authority.allSatisfy({ $0 < 0x80 }) else { throw invalid("write an international name in its xn-- form") }
        // Other caches take wildcards. Here they would match nothing, and the purge would seem to succeed.
        guard !url.components(separatedByASCII: "?")[0].utf8.contains(UInt8(ascii: "*")) else {
            throw invalid("wildcards are not supported; purge a prefix without the *, or write a literal one as %2A")
        }
        guard authority.withUnsafeBytes(HostAndPortValidator.hasValidHost) else {
            throw invalid("check its host and port")
        }
        return (host, target)
    }

    private static func quoted(_ text: String) -> String { "'\(TextSanitizer.sanitize(text, maxBytes: 200))'" }
}

/// The response to `POST /v1/purge`.
package struct PurgeReport: Sendable, JSONFieldCodable {
    /// Stands for the unknown members of a node that has not reached another host since it started.
    package static let unknownMembers: String = "cluster.join"

    /// The members that have not confirmed the purge, and may still serve the responses.
    package var notReached: [String] = []
    /// The members that were not waited for, because they have been unreachable for too long.
    package var presumedGone: [String]?
    /// The request's ``PurgeRequest/warnings``, if it has any.
    var warnings: [String]?

    package init() {}

    package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
        try json.field("not_reached", &notReached)
        try json.optionalField("presumed_gone", &presumedGone)
        try json.optionalField("warnings", &warnings)
    }
}
