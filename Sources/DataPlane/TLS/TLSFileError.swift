import Base
import Glibc

/// Why a file cannot be used for TLS, and what to do about it.
package struct TLSFileError: Error, Sendable, Equatable, CustomStringConvertible {
    let file: String
    /// A one-line error message, without the file name.
    let message: String

    package init(_ file: String, _ message: String) {
        self.file = file
        self.message = message
    }

    /// The file name followed by the message.
    package var description: String { "\(self.file): \(self.message)" }

    static func noCertificate(_ file: String) -> TLSFileError {
        TLSFileError(file, "contains no PEM certificate; it needs a complete -----BEGIN CERTIFICATE----- block")
    }

    /// Returns the error, with a remedy, for a failed read with this errno.
    static func unreadable(_ file: String, errno code: CInt) -> TLSFileError {
        let error: FileReadError = .system(code)
        return TLSFileError(file, "cannot be read: \(error.reason); \(error.remedy)")
    }
}

/// Formats dates in UTC for messages.
enum UTCDateFormat {
    /// Formats Unix seconds like `2026-11-26 00:12 UTC`.
    static func format(unixSeconds seconds: Int) -> String {
        var seconds = time_t(seconds)
        var parts = tm()
        gmtime_r(&seconds, &parts)
        func twoDigits(_ number: CInt) -> String { number < 10 ? "0\(number)" : "\(number)" }
        let day = "\(parts.tm_year + 1_900)-\(twoDigits(parts.tm_mon + 1))-\(twoDigits(parts.tm_mday))"
        return "\(day) \(twoDigits(parts.tm_hour)):\(twoDigits(parts.tm_min)) UTC"
    }
}
