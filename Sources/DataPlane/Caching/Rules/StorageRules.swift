package import ApusConfiguration
import HTTPWire

/// Decides which responses of a route are stored, and for how long (RFC 9111 sections 3 and 4.2).
package struct StorageRules: Sendable {
    /// The terms on which a response is stored.
    package struct Terms {
        package let freshness: Freshness
        package let tags: [String]
        let varyNames: Set<String>
        let variesByCredentials: Bool
    }

    private static let storableStatuses: Set<Int> = [200, 203, 204, 301, 302, 303, 307, 308, 404, 410]
    private static let maxVaryNames: Int = 32
    /// The limits for a stored head, which leave room for the headers that a hit adds.
    private static let headLimits: HeadLimits = HeadLimits(
        headerSize: HeadLimits.responseDefault.headerSize - 1_024,
        headerCount: HeadLimits.responseDefault.headerCount - 8
    )

    private let settings: CacheSettings
    private let removesSetCookie: Bool

    package init(_ settings: CacheSettings, removesSetCookie: Bool) {
        (self.settings, self.removesSetCookie) = (settings, removesSetCookie)
    }

    /// Whether a status shows that the backend cannot serve the request at the moment.
    package static func isFailure(_ status: Int) -> Bool { status >= 500 || status == 429 }

    /// Returns the terms for a response to GET, or throws the reason why it must not be stored.
    package func terms(
        status: Int,
        head: UnsafeRawBufferPointer,
        hasCredentials: Bool,
        now: UInt64,
        unixSeconds: Int
    ) throws(CacheDetail) -> Terms {
        guard Self.storableStatuses.contains(status) || self.settings.ttl[status] != nil else { throw .status }
        let headers: ResponseHeaders = ResponseHeaders(head)
        if headers.control.isPrivate { throw .private }
        if headers.control.noStore || headers.forbidsProxies { throw .noStore }
        if headers.setsCookie, !self.removesSetCookie { throw .setCookie }
        if headers.isStream { throw .stream }
        if headers.announcesTrailers { throw .trailers }
        if headers.varyNames.contains("*") || headers.varyNames.count > Self.maxVaryNames { throw .vary }
        guard headers.lineCount <= Self.headLimits.headerCount, headers.byteCount <= Self.headLimits.headerSize else {
            throw .tooLarge
        }
        // A response whose tags are unknown would survive their purge.
        guard let tags = headers.groups.isEmpty ? [] : CacheGroups.parse(headers.groups.joined(separator: ",")) else {
            throw .invalidGroups
        }
        let freshness: Freshness = try self.freshness(headers, status, hasCredentials, now: now, unixSeconds)
        guard freshness.isShareable || freshness.fallbackUntil > 0 || headers.hasValidator else { throw .expired }
        // Each set of cookies would otherwise store all assets again.
        let varies: Bool = hasCredentials && !(status == 200 && headers.isAsset)
        return Terms(freshness: freshness, tags: tags, varyNames: headers.varyNames, variesByCredentials: varies)
    }

    private func freshness(
        _ headers: ResponseHeaders,
        _ status: Int,
        _ hasCredentials: Bool,
        now: UInt64,
        _ unixSeconds: Int
    ) throws(CacheDetail) -> Freshness {
        let (control, date): (CacheControl, Int) = (headers.control, headers.date ?? unixSeconds)
        let untilExpires: Int? = headers.expires.map { min(max(0, $0 - date), CacheControl.maxSeconds) }
        let lifetime: Int? = control.noCache ? 0 : control.sharedMaxAge ?? control.maxAge ?? untilExpires
        // Frameworks send private files as `public, max-age=0`, so `public` alone is not enough.
        let isForEveryone: Bool = (control.isPublic || control.sharedMaxAge != nil) && lifetime ?? 0 > 0
        guard isForEveryone || !hasCredentials else { throw .credentials }

        // `Date` is rounded down to a second, which must not use up a lifetime of one second.
        let age: Int = min(max(headers.age ?? 0, unixSeconds - date - 1), CacheControl.maxSeconds)
        let ttl: Duration? = headers.hasPragmaNoCache ? nil : self.settings.ttl[status]
        guard var remaining = lifetime.map({ Duration.seconds($0 - age) }) ?? ttl else { throw .noLifetime }
        if let limit = self.settings.maxTTL { remaining = min(remaining, limit) }
        if let limit = headers.accelExpires { remaining = min(remaining, .seconds(limit)) }

        let allowsStale: Bool = !control.mustRevalidate && !control.noCache && !Self.isFailure(status)
        let usesConfiguredWindows: Bool = !hasCredentials && control.sharedMaxAge == nil && lifetime != 0
        func end(_ backendWindow: Int?, _ configuredWindow: Duration?) -> UInt64 {
            let window: Duration? =
                backendWindow.map { .seconds($0) } ?? (usesConfiguredWindows ? configuredWindow : nil)
            let total: Duration = remaining + (allowsStale ? window ?? .zero : .zero)
            return total > .zero ? now + total.nanoseconds : 0
        }
        return Freshness(
            receivedAt: now,
            initialAge: age,
            freshUntil: end(nil, nil),
            refreshableUntil: end(control.staleWhileRevalidate, self.settings.staleWhileRevalidate),
            fallbackUntil: end(control.staleIfError, self.settings.staleIfError)
        )
    }
}
