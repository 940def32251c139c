import Base
import HTTPWire

/// A static file's size, ETag and modification time, which do not depend on the node that serves it.
struct StaticFileMetadata {
    /// Modification times before January 2, 2000 (in Unix seconds) are treated as reproducible-build placeholders.
    private static let earliestPlausibleModificationTime = 946_771_200

    let size: Int
    /// The modification time in Unix seconds; nil if it is a placeholder, as set by reproducible builds.
    let modificationTime: Int?
    /// The value of `Last-Modified`, which must not be in the future (RFC 9110 section 8.8.2.1); empty without a time.
    let lastModified: [UInt8]
    /// Whether the modification time is in the future, so that ``lastModified`` is soon outdated.
    let isFromFuture: Bool
    var etag: [UInt8]

    /// Creates validators with an ETag in nginx's format, which stays valid after a migration from nginx.
    init(size: Int, modificationTime: Int, coding: ContentCoding? = nil) {
        self.size = size
        self.modificationTime = modificationTime
        let now: Int = Int(WallClock.unixSeconds)
        self.lastModified = Array(WallClock.httpDate(unixSeconds: min(modificationTime, now)).utf8)
        self.isFromFuture = modificationTime > now
        // Precompressed variants may have the same time and size, but need distinct ETags (RFC 9110 section 8.8.3.3).
        let suffix = coding?.fileSuffix ?? ""
        self.etag = Array("\"\(String(modificationTime, radix: 16))-\(String(size, radix: 16))\(suffix)\"".utf8)
    }

    private init(size: Int, digest: String) {
        self.size = size
        (self.modificationTime, self.lastModified, self.isFromFuture) = (nil, [], false)
        self.etag = Array("\"\(digest)-\(String(size, radix: 16))\"".utf8)
    }

    /// Derives the ETag from a file's modification time, or from its content if the time is a reproducible-build
    /// placeholder.
    init(_ file: OpenFile, coding: ContentCoding?, mayBlock: Bool) throws(StaticFileError) {
        // Reproducible builds use a time in 1970, 1980 or 1985, or the start of some day.
        if file.modificationTime < Self.earliestPlausibleModificationTime
            || file.modificationTime.isMultiple(of: 86_400)
        {
            self.init(size: file.size, digest: try ETagDigestCache.digest(of: file, mayBlock: mayBlock))
        } else {
            self.init(size: file.size, modificationTime: file.modificationTime, coding: coding)
        }
    }
}

extension Preconditions {
    func evaluate(on file: StaticFileMetadata) -> Outcome {
        self.evaluate(etag: file.etag, modificationTime: file.modificationTime, size: file.size)
    }
}

extension ContentCoding {
    /// The suffix of a precompressed file's name.
    var fileSuffix: String { self == .gzip ? ".gz" : ".zst" }
}
