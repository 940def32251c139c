import Dashboard
import NIOCore
import NIOHTTP1

struct DashboardAsset: Sendable {
    /// The URL path at which the asset is served.
    var path: String
    var contentType: String
    var body: ByteBuffer

    static let all = EmbeddedFile.all.map { file in
        DashboardAsset(
            path: "/" + file.name,
            contentType: mediaType(ofFileNamed: file.name),
            body: ByteBuffer(bytes: file.bytes)
        )
    }

    private static func mediaType(ofFileNamed name: String) -> String {
        switch name.split(separator: ".").last {
        case "css": "text/css; charset=utf-8"
        case "js": "text/javascript; charset=utf-8"
        case "svg": "image/svg+xml"
        default: "text/html; charset=utf-8"
        }
    }

    /// Security headers that restrict the dashboard to same-origin assets and requests.
    ///
    /// Other sites may neither frame the dashboard (clickjacking) nor load its assets.
    static let securityHeaders: HTTPHeaders = [
        "Content-Security-Policy":
            "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
            + "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
        "Cross-Origin-Opener-Policy": "same-origin",
        "Cross-Origin-Resource-Policy": "same-origin",
        "Referrer-Policy": "no-referrer",
        "X-Content-Type-Options": "nosniff",
        "X-Frame-Options": "DENY",
    ]
}
