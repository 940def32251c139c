/// Limits on untrusted JSON that are checked before decoding, because the cost of decoding a value grows with its depth.
package enum JSONLimits {
    /// The deepest nesting of arrays and objects.
    package static let maxNestingDepth = 32

    /// Whether a UTF-8 JSON document stays within ``maxNestingDepth`` and has at most `maxValues` values.
    ///
    /// The syntax is not validated.
    package static func isWithinLimits(_ document: some Sequence<UInt8>, maxValues: Int = .max) -> Bool {
        var (depth, values) = (0, 0)
        var (isInString, isEscaped) = (false, false)
        for byte in document {
            switch byte {
            // A NUL byte indicates UTF-16 or UTF-32. JSON decoders accept those, but this scan would misread their
            // strings.
            case 0: return false
            case _ where isEscaped: isEscaped = false
            case UInt8(ascii: "\""): isInString.toggle()
            case _ where isInString: isEscaped = byte == UInt8(ascii: "\\")
            case UInt8(ascii: "["), UInt8(ascii: "{"): (depth, values) = (depth + 1, values + 1)
            case UInt8(ascii: "]"), UInt8(ascii: "}"): depth -= 1
            case UInt8(ascii: ","): values += 1
            default: break
            }
            if depth > maxNestingDepth || values > maxValues { return false }
        }
        return true
    }
}
