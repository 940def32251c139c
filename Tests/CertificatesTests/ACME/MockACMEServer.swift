import Base
import Cryptography

@testable import Certificates

/// A mock ACME server that validates requests per RFC 8555 and issues dummy certificates.
struct MockACMEServer {
    struct Order {
        var name: String
        var replaces: String?
        var profile: String?
        /// The result of challenge validation, or nil before it.
        var isValidated: Bool?
        var isFinalized = false
        /// The number of polls for which the order stays in `processing`.
        var processingPolls = 1
    }

    private struct Message: Decodable {
        var payload: String
        var protected: String
        var signature: String
    }

    private struct Header: Decodable {
        var alg: String
        var jwk: JSONWebKey?
        var kid: String?
        var nonce: String
        var url: String
    }

    static let directory = "https://ca.test/dir"
    /// The key of the only account.
    let key: P256SigningKey
    /// The nonces that are valid.
    private var nonces: Set<String> = []
    private var noncesEver = 0
    var hasAccount = false
    /// The contact lists that the server received.
    var contacts: [[String]] = []
    var orders: [Order] = []
    /// Responses to return once each, in order, for URLs with this path suffix.
    var oneShotResponses: [(path: String, response: ACMEOrderStateMachine.Response)] = []
    /// Responses that always replace the normal one.
    var fixedResponses: [(path: String, response: ACMEOrderStateMachine.Response)] = []
    /// Responses that replace the normal one, although the request has taken effect.
    var responsesAfterProcessing: [(path: String, response: ACMEOrderStateMachine.Response)] = []
    /// Whether responses include a nonce.
    var givesNonces = true
    /// The challenge types that the server offers.
    var challenges = ["dns-01", "http-01", "tls-alpn-01"]
    /// The challenge responses that validation can find.
    var challengeResponses: [ACMEOrderStateMachine.ChallengeResponse] = []
    /// The requests, in their order.
    var log: [String] = []
    /// The protocol violations found in requests.
    var violations: [String] = []

    init(key: P256SigningKey) { self.key = key }

    mutating func respond(_ request: ACMEOrderStateMachine.Request) -> ACMEOrderStateMachine.Response {
        let path = String(request.url.dropFirst("https://ca.test/".count))
        log.append(path)
        var payload: [UInt8] = []
        if request.method == .post {
            guard let content = check(request) else { return rejection("malformed") }
            payload = content
        }
        var response =
            if let index = oneShotResponses.firstIndex(where: { path.hasPrefix($0.path) }) {
                oneShotResponses.remove(at: index).response
            } else if let habit = fixedResponses.first(where: { path.hasPrefix($0.path) }) {
                habit.response
            } else {
                self.respond(path, payload)
            }
        response = responsesAfterProcessing.first { path.hasPrefix($0.path) }?.response ?? response
        if path != "dir", response.nonce == nil, givesNonces { response.nonce = newNonce() }
        return response
    }

    /// Returns the dummy certificate of an order.
    static func certificate(_ number: Int) -> [UInt8] { Array("-----BEGIN CERTIFICATE-----\n\(number)\n".utf8) }

    /// The payload of a valid message; nil for any other.
    private mutating func check(_ request: ACMEOrderStateMachine.Request) -> [UInt8]? {
        guard let message = CanonicalJSON.decode(Message.self, from: request.body),
            let protected = Base64.decode(Array(message.protected.utf8), as: .url),
            let payload = Base64.decode(Array(message.payload.utf8), as: .url),
            let header = CanonicalJSON.decode(Header.self, from: protected)
        else {
            violations.append("no message: \(request.url)")
            return nil
        }
        let isFirst = request.url.hasSuffix("/new-account")
        let signature = key.signature(of: Array("\(message.protected).\(message.payload)".utf8)) ?? []
        if nonces.remove(header.nonce) == nil { violations.append("a nonce that is not good: \(request.url)") }
        if header.alg != "ES256" || header.url != request.url { violations.append("a wrong header: \(header)") }
        if (header.jwk != nil) != isFirst || (header.kid == nil) != isFirst {
            violations.append("a wrong key: \(header)")
        }
        if Base64.decode(Array(message.signature.utf8), as: .url) != signature {
            violations.append("a wrong signature")
        }
        return payload
    }

    private mutating func newNonce() -> String {
        noncesEver += 1
        nonces.insert("n\(noncesEver)")
        return "n\(noncesEver)"
    }

    func rejection(_ kind: String, status: Int = 400, retryAfter: Duration? = nil) -> ACMEOrderStateMachine.Response {
        let text = #"{"type":"urn:ietf:params:acme:error:\#(kind)","detail":"so it is"}"#
        return ACMEOrderStateMachine.Response(status: status, body: Array(text.utf8), retryAfter: retryAfter)
    }

    private mutating func respond(_ path: String, _ payload: [UInt8]) -> ACMEOrderStateMachine.Response {
        let parts = path.split(separator: "/").map(String.init)
        let number = parts.last.flatMap { Int($0) } ?? 0
        switch parts.first {
        case "dir":
            return json(
                #"{"newNonce":"https://ca.test/nonce","newAccount":"https://ca.test/new-account","#
                    + #""newOrder":"https://ca.test/new-order","renewalInfo":"https://ca.test/renewal","#
                    + #""meta":{"externalAccountRequired":false,"profiles":{"short":"six days"}}}"#
            )
        case "nonce": return ACMEOrderStateMachine.Response(status: 200)
        case "new-account":
            let isNew = !hasAccount
            hasAccount = true
            if isNew { recordContact(payload) }
            return json("{}", status: isNew ? 201 : 200, location: "https://ca.test/account/7")
        case "account":
            recordContact(payload)
            return json("{}")
        case "new-order": return placeOrder(payload)
        case "order" where orders.indices.contains(number):
            if orders[number].isFinalized, orders[number].processingPolls > 0 { orders[number].processingPolls -= 1 }
            return json(text(number))
        case "authorization" where orders.indices.contains(number): return json(authorization(number))
        case "challenge" where orders.indices.contains(number):
            let token = "token-of-order-\(number)"
            let expected = "\(token).\(ACMEAccountKey(key: key).thumbprint)"
            orders[number].isValidated = challengeResponses.contains {
                $0.token == token && $0.keyAuthorization == expected
            }
            return json("{}")
        case "finalize" where orders.indices.contains(number):
            guard orders[number].isValidated == true else { return rejection("orderNotReady", status: 403) }
            orders[number].isFinalized = true
            return json(text(number))
        case "certificate": return ACMEOrderStateMachine.Response(status: 200, body: Self.certificate(number))
        default: return rejection("malformed", status: 404)
        }
    }

    private mutating func recordContact(_ payload: [UInt8]) {
        struct Content: Decodable { var contact: [String]? }
        if let contact = CanonicalJSON.decode(Content.self, from: payload)?.contact { contacts.append(contact) }
    }

    private mutating func placeOrder(_ payload: [UInt8]) -> ACMEOrderStateMachine.Response {
        struct Content: Decodable {
            struct Identifier: Decodable { var value: String }
            var identifiers: [Identifier]
            var profile: String?
            var replaces: String?
        }
        guard let content = CanonicalJSON.decode(Content.self, from: payload) else { return rejection("malformed") }
        let name = content.identifiers.map(\.value).joined()
        orders.append(Order(name: name, replaces: content.replaces, profile: content.profile))
        let number = orders.count - 1
        return json(text(number), status: 201, location: "https://ca.test/order/\(number)")
    }

    private func text(_ number: Int) -> String {
        let order = orders[number]
        let status =
            order.isValidated == false
            ? "invalid"
            : order.isValidated == nil
                ? "pending" : !order.isFinalized ? "ready" : order.processingPolls > 0 ? "processing" : "valid"
        let certificate = status == "valid" ? #","certificate":"https://ca.test/certificate/\#(number)""# : ""
        return #"{"status":"\#(status)","authorizations":["https://ca.test/authorization/\#(number)"],"#
            + #""finalize":"https://ca.test/finalize/\#(number)"\#(certificate)}"#
    }

    private func authorization(_ number: Int) -> String {
        let order = orders[number]
        let status = order.isValidated.map { $0 ? "valid" : "invalid" } ?? "pending"
        let error = status == "invalid" ? #","error":{"type":"a:unauthorized","detail":"not found there"}"# : ""
        func challenge(_ type: String) -> String {
            #"{"type":"\#(type)","url":"https://ca.test/challenge/\#(number)","status":"\#(status)","#
                + #""token":"token-of-order-\#(number)"\#(error)}"#
        }
        return #"{"identifier":{"type":"dns","value":"\#(order.name)"},"status":"\#(status)","#
            + #""challenges":[\#(challenges.map(challenge).joined(separator: ","))]}"#
    }

    private func json(_ text: String, status: Int = 200, location: String? = nil) -> ACMEOrderStateMachine.Response {
        ACMEOrderStateMachine.Response(status: status, body: Array(text.utf8), location: location)
    }
}
