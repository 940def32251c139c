/// Syntax rules for names in the configuration.
package enum NameSyntax {
    /// Whether a string is a valid node, listener or pool name; `/` is excluded so that `POOL/BACKEND` is unambiguous.
    package static func isValidName(_ text: String) -> Bool {
        guard let first = text.unicodeScalars.first, isAlphanumeric(first), text.utf8.count <= 64 else { return false }
        return text.unicodeScalars.allSatisfy { isAlphanumeric($0) || "._-".unicodeScalars.contains($0) }
    }

    /// Truncates a name and replaces its invalid characters with `-`.
    ///
    /// The result is still invalid unless it starts with a letter or digit.
    package static func sanitizedName(_ text: String, maxLength: Int) -> String {
        String(
            text.unicodeScalars.prefix(maxLength).map { scalar in
                isAlphanumeric(scalar) || "._-".unicodeScalars.contains(scalar) ? Character(scalar) : "-"
            }
        )
    }

    /// A description of the valid node, listener and pool names, for error messages.
    package static let nameRuleDescription =
        "1 to 64 letters, digits, \".\", \"_\" and \"-\", beginning with a letter or digit"

    /// Whether a string is a valid backend name, which may also contain address characters such as `:` and `/`.
    package static func isBackendName(_ text: String) -> Bool {
        (1...128).contains(text.utf8.count)
            && text.unicodeScalars.allSatisfy { isAlphanumeric($0) || "._-:/%[]".unicodeScalars.contains($0) }
    }

    /// A description of the valid backend names, for error messages.
    package static let backendNameRuleDescription = "1 to 128 letters, digits and any of . _ - : / % [ ]"

    /// Whether a string is a token (RFC 9110, 5.6.2), as used for method, header and cookie names.
    package static func isHTTPToken(_ text: String) -> Bool {
        !text.isEmpty
            && text.unicodeScalars.allSatisfy { isAlphanumeric($0) || "!#$%&'*+-.^_`|~".unicodeScalars.contains($0) }
    }

    /// A domain name without the final dot: labels of letters, digits, `-` and `_`, at most 63 bytes each, 253 in all.
    package static func isDomain(_ text: String) -> Bool {
        guard (1...253).contains(text.utf8.count) else { return false }
        return text.split(separator: ".", omittingEmptySubsequences: false).allSatisfy { label in
            (1...63).contains(label.utf8.count) && label.first != "-" && label.last != "-"
                && label.unicodeScalars.allSatisfy { isAlphanumeric($0) || $0 == "-" || $0 == "_" }
        }
    }

    package static func isVisibleASCII(_ text: String) -> Bool {
        text.utf8.allSatisfy { (0x21...0x7E).contains($0) }
    }

    package static func isPrintable(_ text: String) -> Bool {
        text.unicodeScalars.allSatisfy { $0.value >= 0x20 && !(0x7F...0x9F).contains($0.value) }
    }

    /// Whether the character is an ASCII letter or digit.
    package static func isAlphanumeric(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar {
        case "0"..."9", "A"..."Z", "a"..."z": true
        default: false
        }
    }
}
