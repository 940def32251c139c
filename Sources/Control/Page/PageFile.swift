import NIOCore
import NIOHTTP1
import Page

struct PageFile: Sendable {
    /// Where the browser finds it.
    var path: String
    var type: String
    var body: ByteBuffer

    static let all = EmbeddedFile.all.map { file in
        PageFile(path: "/" + file.name, type: mediaType(of: file.name), body: ByteBuffer(bytes: file.bytes))
    }

    private static func mediaType(of name: String) -> String {
        switch name.split(separator: ".").last {
        case "css": "text/css; charset=utf-8"
        case "js": "text/javascript; charset=utf-8"
        case "svg": "image/svg+xml"
        default: "text/html; charset=utf-8"
        }
    }

    /// What a browser lets the page do: load its own files, send requests to where it came from, and nothing else.
    ///
    /// No other page may show it in a frame, where it could trick users into clicks, or make use of its files.
    static let protection: HTTPHeaders = [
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
