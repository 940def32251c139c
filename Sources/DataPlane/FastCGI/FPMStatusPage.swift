import HTTPWire

/// Recognizes php-fpm's status page, which lists the URLs of other visitors.
///
/// With `cgi.fix_pathinfo = 0`, php-fpm compares `pm.status_path` with `PATH_INFO`, so `/index.php/status` gets that
/// page. Apus knows neither setting, and an application may have the same path, so only the response identifies it.
enum FPMStatusPage {
    private static let headers: StaticString =
        "Expires: Thu, 01 Jan 1970 00:00:00 GMT\r\nCache-Control: no-cache, no-store, must-revalidate, max-age=0\r\n"
    /// The start of the body as text, JSON, XML, OpenMetrics and HTML.
    private static let bodyPrefixes: [String] = [
        "pool: ", "{\"pool\":", "<?xml version=\"1.0\" ?>\n<status>", "# HELP phpfpm_",
        "<!DOCTYPE html PUBLIC \"-//W3C//DTD XHTML 1.0 Strict//EN\"",
    ]

    /// Whether a CGI head has the page's headers, in its spelling and order.
    static func mayBegin(with head: UnsafeRawBufferPointer) -> Bool { Self.contains(Self.headers, in: head) }

    /// Whether a response with such a head is the page; nil if that takes more of the body.
    static func matches(head: UnsafeRawBufferPointer, bodyStart: [UInt8]) -> Bool? {
        // With `zlib.output_compression`, the headers are the only evidence.
        if Self.contains("\nContent-Encoding: ", in: head) { return true }
        if Self.bodyPrefixes.contains(where: { bodyStart.starts(with: $0.utf8) }) { return true }
        return Self.bodyPrefixes.contains { $0.utf8.starts(with: bodyStart) } ? nil : false
    }

    private static func contains(_ text: StaticString, in head: UnsafeRawBufferPointer) -> Bool {
        let wanted: UnsafeRawBufferPointer = text.bytes
        return head.indices.contains { head[$0] == wanted[0] && head[$0...].starts(with: wanted) }
    }
}
