// The JSON documents of authorities (RFC 8555, 7.1; RFC 7807; RFC 9773), with the members that are needed here.

/// An authority's directory: the URLs for the different requests.
struct Directory: Decodable, Sendable, Equatable {
    var newNonce: String
    var newAccount: String
    var newOrder: String
    /// The URL for renewal information (RFC 9773); nil when the authority offers none.
    var renewalInfo: String?
    var meta: Meta?

    private enum CodingKeys: String, CodingKey { case newNonce, newAccount, newOrder, renewalInfo, meta }

    struct Meta: Decodable, Sendable, Equatable {
        /// The kinds of certificates that can be ordered, with a text about each.
        var profiles: [String: String]?

        private enum CodingKeys: String, CodingKey { case profiles }
    }
}

struct AuthorityAccount: Decodable, Sendable, Equatable {
    /// `valid`, `deactivated` or `revoked`; some authorities leave it out.
    var status: String?
    /// URLs at which the authority may reach the operator; missing where it does not keep or show them.
    var contact: [String]?

    private enum CodingKeys: String, CodingKey { case status, contact }

    /// Whether the authority takes no more requests of the account, for good.
    var isClosed: Bool { status == "deactivated" || status == "revoked" }
}

/// An order with its state.
///
/// What an authority may leave out in one of the states is optional here, whatever state that is.
struct AuthorityOrder: Decodable, Sendable, Equatable {
    enum Status: String, Decodable, Sendable {
        case pending = "pending"
        case ready = "ready"
        case processing = "processing"
        case valid = "valid"
        case invalid = "invalid"
    }

    var status: Status
    /// When the authority ends the order if there is no certificate before.
    var expires: String?
    /// Missing, null or empty where an order is over: then it names only those that were completed.
    var authorizations: [String]?
    var finalize: String?
    var certificate: String?
    var error: AuthorityProblem?

    private enum CodingKeys: String, CodingKey { case status, expires, authorizations, finalize, certificate, error }
}

/// The account's authorization for a name, with the challenges that prove control over the name.
struct Authorization: Decodable, Sendable, Equatable {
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
        var error: AuthorityProblem?

        private enum CodingKeys: String, CodingKey { case type, url, status, token, error }
    }

    var identifier: Identifier
    var status: Status
    var challenges: [Challenge]?

    private enum CodingKeys: String, CodingKey { case identifier, status, challenges }

    /// Why a proof was refused; nil where the authority does not say.
    var error: AuthorityProblem? { challenges?.lazy.compactMap(\.error).first }
}

/// The problem document with which an authority refuses a request (RFC 7807; RFC 8555, 6.7).
struct AuthorityProblem: Decodable, Sendable, Equatable {
    /// What is wrong with one of several names.
    struct Part: Decodable, Sendable, Equatable {
        var detail: String?
        var identifier: Authorization.Identifier?

        private enum CodingKeys: String, CodingKey { case detail, identifier }

        fileprivate var text: String {
            [identifier?.value, detail].compactMap(\.self).joined(separator: ": ")
        }
    }

    /// Characters of a text at most.
    private static let textMax = 300

    var type: String?
    var detail: String?
    /// A page on which the operator has to do something first.
    var instance: String?
    var subproblems: [Part]?

    private enum CodingKeys: String, CodingKey { case type, detail, instance, subproblems }

    /// Reads the body of a refusal; nil for one that an authority did not write, such as the error page of a proxy in between.
    static func read(_ body: [UInt8]) -> Self? {
        guard let problem = JSONText.decode(Self.self, from: body), problem.type != nil || problem.detail != nil else {
            return nil
        }
        return problem
    }

    /// The last part of the type: `badNonce` of `urn:ietf:params:acme:error:badNonce`.
    var kind: Substring { (type ?? "").split(separator: ":").last ?? "" }

    /// The problem in one line, for operators.
    var text: String {
        let parts = [String(kind), detail ?? ""] + (subproblems ?? []).map(\.text) + [instance ?? ""]
        let line = Self.line(parts.filter { !$0.isEmpty }.joined(separator: ": "))
        return line.isEmpty ? "no reason given" : line
    }

    /// What a body says that is no document of an authority, in one line and without the tags of HTML.
    static func words(of body: [UInt8]) -> String {
        var isTag = false
        let text = String(decoding: body.prefix(2_000), as: UTF8.self).map { character -> Character in
            if character == "<" { isTag = true }
            defer { if character == ">" { isTag = false } }
            return isTag ? " " : character
        }
        return String(line(String(text)).prefix(100))
    }

    /// A text without line breaks and other control characters, and not too long.
    private static func line(_ text: String) -> String {
        let words = text.split { character in
            character.isWhitespace || character.unicodeScalars.contains { $0.properties.generalCategory == .control }
        }
        return String(words.joined(separator: " ").prefix(textMax))
    }
}

/// When an authority wants a certificate to be renewed (RFC 9773).
struct RenewalWindow: Sendable, Equatable {
    /// The suggested window in seconds since 1970; any time in it is right.
    var window: ClosedRange<Int>

    private struct Message: Decodable {
        struct Window: Decodable {
            var start: String
            var end: String

            private enum CodingKeys: String, CodingKey { case start, end }
        }

        var suggestedWindow: Window

        private enum CodingKeys: String, CodingKey { case suggestedWindow }
    }

    /// Reads an authority's answer; nil when it is not valid.
    init?(_ body: [UInt8]) {
        guard let message = JSONText.decode(Message.self, from: body),
            let start = Timestamp.internet(message.suggestedWindow.start),
            let end = Timestamp.internet(message.suggestedWindow.end), start <= end
        else { return nil }
        window = start...end
    }
}
