// ACME's JSON objects (RFC 8555 section 7.1; RFC 7807; RFC 9773), reduced to the members that Apus uses.

/// The ACME directory, which lists the server's endpoint URLs.
struct ACMEDirectory: Decodable, Sendable, Equatable {
    var newNonce: String
    var newAccount: String
    var newOrder: String
    /// The URL for renewal information (RFC 9773), if the server offers it.
    var renewalInfo: String?
    var meta: Meta?

    private enum CodingKeys: String, CodingKey { case newNonce, newAccount, newOrder, renewalInfo, meta }

    struct Meta: Decodable, Sendable, Equatable {
        /// The available certificate profiles and their descriptions.
        var profiles: [String: String]?

        private enum CodingKeys: String, CodingKey { case profiles }
    }
}

struct ACMEAccount: Decodable, Sendable, Equatable {
    /// `valid`, `deactivated` or `revoked`.
    ///
    /// Some servers omit it.
    var status: String?
    /// The operator's contact URLs; nil if the server does not store or return them.
    var contact: [String]?

    private enum CodingKeys: String, CodingKey { case status, contact }

    /// Whether the account is permanently unusable.
    var isDeactivatedOrRevoked: Bool { status == "deactivated" || status == "revoked" }
}

/// An ACME order object.
///
/// Properties are optional if a server may omit them in some order state.
struct ACMEOrder: Decodable, Sendable, Equatable {
    enum Status: String, Decodable, Sendable {
        case pending = "pending"
        case ready = "ready"
        case processing = "processing"
        case valid = "valid"
        case invalid = "invalid"
    }

    var status: Status
    /// When the order expires unless a certificate has been issued.
    var expires: String?
    /// The URLs of the order's authorizations.
    ///
    /// A finished order lists only completed authorizations, so the list may be missing, null or empty.
    var authorizations: [String]?
    var finalize: String?
    var certificate: String?
    var error: ACMEProblem?

    private enum CodingKeys: String, CodingKey { case status, expires, authorizations, finalize, certificate, error }
}

/// An ACME authorization for a domain name, with the challenges that prove control of it.
struct ACMEAuthorization: Decodable, Sendable, Equatable {
    enum Status: String, Decodable, Sendable {
        case pending = "pending"
        case valid = "valid"
        case invalid = "invalid"
        case deactivated = "deactivated"
        case expired = "expired"
        case revoked = "revoked"
    }

    struct Identifier: Decodable, Sendable, Equatable {
        var value: String

        private enum CodingKeys: String, CodingKey { case value }
    }

    struct Challenge: Decodable, Sendable, Equatable {
        var type: String
        var url: String
        var status: String?
        var token: String?
        var error: ACMEProblem?

        private enum CodingKeys: String, CodingKey { case type, url, status, token, error }
    }

    var identifier: Identifier
    var status: Status
    var challenges: [Challenge]?

    private enum CodingKeys: String, CodingKey { case identifier, status, challenges }

    /// Why a challenge failed, if the server says.
    var error: ACMEProblem? { challenges?.lazy.compactMap(\.error).first }
}

/// The problem document of an ACME error response (RFC 7807; RFC 8555 section 6.7).
struct ACMEProblem: Decodable, Sendable, Equatable {
    /// The error for one of several identifiers.
    struct Subproblem: Decodable, Sendable, Equatable {
        var detail: String?
        var identifier: ACMEAuthorization.Identifier?

        private enum CodingKeys: String, CodingKey { case detail, identifier }

        fileprivate var text: String {
            [identifier?.value, detail].compactMap(\.self).joined(separator: ": ")
        }
    }

    private static let maxMessageLength = 300
    /// The bytes of URLs that a message may have besides its text.
    private static let maxURLBytes: Int = 4_096

    var type: String?
    var detail: String?
    /// The URL of a page where the operator must take action.
    var instance: String?
    var subproblems: [Subproblem]?

    private enum CodingKeys: String, CodingKey { case type, detail, instance, subproblems }

    /// Parses an error response body; returns nil if it is not a problem document, such as a proxy's error page.
    static func parse(_ body: [UInt8]) -> Self? {
        guard let problem = CanonicalJSON.decode(Self.self, from: body), problem.type != nil || problem.detail != nil
        else {
            return nil
        }
        return problem
    }

    /// The last part of the type: `badNonce` of `urn:ietf:params:acme:error:badNonce`.
    var shortTypeName: Substring { (type ?? "").split(separator: ":").last ?? "" }

    /// The problem in one line, for operators.
    var summary: String {
        let parts = [String(shortTypeName), detail ?? ""] + (subproblems ?? []).map(\.text) + [instance ?? ""]
        let line = Self.singleLine(parts.filter { !$0.isEmpty }.joined(separator: ": "))
        return line.isEmpty ? "no reason given" : line
    }

    /// Returns a one-line excerpt of an unexpected body, without HTML tags.
    static func excerpt(of body: [UInt8]) -> String {
        var isTag = false
        let text = String(decoding: body.prefix(2_000), as: UTF8.self).map { character -> Character in
            if character == "<" { isTag = true }
            defer { if character == ">" { isTag = false } }
            return isTag ? " " : character
        }
        return String(singleLine(String(text)).prefix(100))
    }

    /// Removes line breaks and other control characters, and truncates the result.
    ///
    /// URLs stay whole, since the operator may have to open one, as when Let's Encrypt has paused a name.
    private static func singleLine(_ text: String) -> String {
        let words = text.split { character in
            character.isWhitespace || character.unicodeScalars.contains { $0.properties.generalCategory == .control }
        }
        var (textRoom, urlRoom): (Int, Int) = (maxMessageLength, maxURLBytes)
        var kept: [Substring] = []
        for word in words {
            if word.contains("https://"), word.utf8.count <= urlRoom {
                kept.append(word)
                urlRoom -= word.utf8.count + 1
            } else if textRoom > 0 {
                kept.append(word.prefix(textRoom))
                textRoom -= word.count + 1
            }
        }
        return kept.joined(separator: " ")
    }
}
