import CLinux
import Glibc

/// Parses dates in request headers.
enum HTTPDate {
    /// The current and obsolete date formats (RFC 9110 section 5.6.7).
    private static let formats = ["%a, %d %b %Y %H:%M:%S GMT", "%A, %d-%b-%y %H:%M:%S GMT", "%a %b %e %H:%M:%S %Y"]

    /// Parses a date to Unix seconds; nil if invalid.
    static func parseUnixSeconds(_ text: [UInt8]) -> Int? {
        guard !text.isEmpty, !text.contains(0) else { return nil }
        let text = String(decoding: text, as: UTF8.self)
        return self.formats.lazy.compactMap { format -> Int? in
            var parts = tm()
            // Reject trailing characters.
            let isWhole = text.withCString { clinux_read_time($0, format, &parts).map { $0.pointee == 0 } }
            return isWhole == true ? timegm(&parts) : nil
        }.first
    }
}
