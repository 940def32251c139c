/// Why a request bypassed the cache, or why its response was not stored; shown in `Cache-Status` and the access log.
package enum CacheDetail: String, Error, CaseIterable {
    // The request.
    case method
    case upgrade
    case requestBody = "request-body"
    case connectionAuth = "connection-auth"
    case overrideHeader = "override-header"
    case mapLimit = "map-limit"
    case precondition

    // The response head.
    case status
    case `private`
    case noStore = "no-store"
    case setCookie = "set-cookie"
    case credentials
    case noLifetime = "no-lifetime"
    case expired
    case vary
    case invalidGroups = "invalid-groups"

    // The response body.
    case stream
    case trailers
    case framing
    case tooLarge = "too-large"
    case memory
    case incomplete
    case purged
}
