package import Base

extension JSONValue {
    /// The values of a multi-valued claim; nil for any other claim.
    ///
    /// A JSON object whose values are all objects yields its keys, because the Zitadel identity provider reports roles
    /// in that form.
    var claimElements: [JSONValue]? {
        switch self {
        case .list(let values): values
        case .object(let object) where !object.isEmpty && object.values.allSatisfy({ $0.object != nil }):
            object.keys.sorted().map(JSONValue.string)
        default: nil
        }
    }

    /// The claim formatted for a header, with several values joined by commas; nil if it has no such form.
    package var headerValue: String? {
        switch self {
        case .null: nil
        case .bool, .number: serialized
        case .string(let string):
            // Replace control characters to prevent header injection.
            String(
                String.UnicodeScalarView(
                    string.unicodeScalars.map { $0.value < 0x20 || (0x7F...0x9F).contains($0.value) ? " " : $0 }
                )
            )
        case .list, .object: claimElements?.compactMap(\.headerListItem).joined(separator: ",")
        }
    }

    /// The value as an item of a header list, with commas escaped so that a group `a,admins` is not read as two.
    var headerListItem: String? {
        headerValue.map { String(decoding: Array($0.utf8).replacing(",".utf8, with: "%2C".utf8), as: UTF8.self) }
    }

    /// Whether the claim or one of its elements equals a value from the configuration.
    func hasClaimValue(_ expected: String) -> Bool {
        switch self {
        case .null: false
        case .bool: serialized == expected
        case .number(let literal):
            // Also compare numbers in canonical form, so that `2.0` matches `2` and `1.50` matches `1.5`.
            literal == expected || (integer?.description ?? number?.description) == expected
        // Compare bytes: Swift's string equality would conflate canonically equivalent names.
        case .string(let string): !expected.isEmpty && string.utf8.elementsEqual(expected.utf8)
        case .list, .object: claimElements?.contains { $0.hasClaimValue(expected) } == true
        }
    }
}
