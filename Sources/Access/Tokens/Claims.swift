package import ApusConfiguration
import FoundationEssentials

/// What a provider says of somebody.
package struct Claims: Sendable, Equatable {
    /// Bytes of a field that has a list: servers take 8 KiB for a line, and some no more for a whole head.
    static let fieldSizeMax = 4_096

    var values: [String: TokenValue]

    init(_ values: [String: TokenValue]) { self.values = values }

    /// Nil for what is no object of JSON.
    package init?(json: [UInt8]) {
        guard let values = TokenValue.object(json) else { return nil }
        self.values = values
    }

    package var json: [UInt8] { Array((try? JSONEncoder().encode(values)) ?? Data()) }

    /// A claim by its name, or by the names on the way to it with dots between them, as in `realm_access.roles`.
    package subscript(path: String) -> TokenValue? {
        if let value = values[path] { return value }
        var value = TokenValue.object(values)
        for name in path.split(separator: ".") {
            guard case .object(let object) = value, let next = object[String(name)] else { return nil }
            value = next
        }
        return value
    }

    /// The same with the claims of others that it lacks.
    package func adding(_ others: Claims) -> Claims {
        var others = others.values
        // Whether an address is verified is said of that address alone.
        if let email = values["email"], email != others["email"] { others["email_verified"] = nil }
        return Claims(values.merging(others) { own, _ in own })
    }

    /// What people call the person; empty where nothing says it.
    package var name: String {
        ["email", "preferred_username", "sub"].lazy.compactMap { self[$0]?.fieldText }.first ?? ""
    }

    /// The email address in lower case, if the provider says that it is the person's: at some providers anybody may enter any.
    private var verifiedEmail: String? {
        guard
            ["email_verified", "xms_edov"].contains(where: { self[$0] == .truth(true) || self[$0] == .text("true") }),
            let email = self["email"]?.text, email.utf8.allSatisfy({ $0 < 0x80 })
        else { return nil }
        return email.lowercased()
    }

    /// Whether the person may enter.
    package func meet(_ signIn: Route.OpenID) -> Bool {
        func has(_ claim: String, oneOf wanted: [String]) -> Bool {
            let own =
                if case .list(let list)? = self[claim] { list.compactMap(\.fieldText) } else {
                    [self[claim]?.fieldText ?? ""]
                }
            // Strings are equal in Swift where they look alike, which names at a provider are not.
            return wanted.isEmpty
                || own.contains { one in wanted.contains { !$0.isEmpty && $0.utf8.elementsEqual(one.utf8) } }
        }
        let email = verifiedEmail ?? ""
        let domain = email.lastIndex(of: "@").map { String(email[$0...].dropFirst()) } ?? ""
        return signIn.allowed.isEmpty
            || signIn.allowed.contains { rule in
                has(signIn.groupsClaim, oneOf: rule.groups)
                    && (rule.emails.isEmpty || !email.isEmpty && rule.emails.contains(email))
                    && (rule.domains.isEmpty || rule.domains.contains(domain))
                    && rule.claims.allSatisfy { has($0, oneOf: $1) }
            }
    }

    /// The fields for a backend; a long list has what the rules name first, and no more than fits.
    package func fields(for signIn: Route.OpenID) -> [(name: String, value: [UInt8])] {
        let named = Set(signIn.allowed.flatMap { $0.groups + $0.claims.values.joined() })
        // Anybody may have entered an address that the provider calls unverified.
        let isUnverified = [.truth(false), .text("false")].contains(self["email_verified"])
        return signIn.claimHeaders.compactMap { header in
            if header.value == "email", isUnverified { return nil }
            guard case .list(let list)? = self[header.value] else {
                return self[header.value]?.fieldText.flatMap {
                    $0.utf8.count <= Self.fieldSizeMax ? (header.name, Array($0.utf8)) : nil
                }
            }
            // A group named `a,admins` must not pass for two.
            let texts = list.compactMap { $0.fieldText?.replacing(",", with: "%2C") }
            let isLong = texts.reduce(0) { $0 + $1.utf8.count + 1 } > Self.fieldSizeMax
            var value: [UInt8] = []
            let ordered = isLong ? texts.filter(named.contains) + texts.filter { !named.contains($0) } : texts
            for text in ordered
            where value.count + text.utf8.count < Self.fieldSizeMax {
                value += (value.isEmpty ? text : "," + text).utf8
            }
            return (header.name, value)
        }
    }
}
