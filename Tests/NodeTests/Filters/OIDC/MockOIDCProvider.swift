import Base
import Cryptography
import FoundationEssentials
import Testing

@testable import Harness

/// A scriptable OpenID Connect provider that can also misbehave.
///
/// Authorization codes and refresh tokens are single-use.
final class MockOIDCProvider: Sendable {
    /// JSON members that override the defaults.
    ///
    /// An empty value removes the member.
    typealias Changes = [String: String]

    struct State: Sendable {
        var metadata: Changes = [:]
        var tokenHead: Changes = [:]
        var claims: Changes = [:]
        var tokenResponse: Changes = [:]
        var userInfo: Changes = [:]
        /// The signing key and the published keys, as indices into ``MockOIDCProvider/keys``.
        var signer = 0
        var shownKeys = [0]
        /// The lifetime in seconds of tokens issued for a code.
        ///
        /// Refreshed tokens last an hour.
        var lifetime = 3_600
        var checksVerifier = true
        /// The status that rejects a client secret in the body, or nil to accept it.
        var rejectionOfBody: Int?
        /// Per path, an error status to return and a latch that delays the response.
        var failures: [String: Int] = [:]
        var latches: [String: ThreadLatch] = [:]
        /// The parameters of each login, by authorization code or refresh token.
        var grants: [String: [String: String]] = [:]
        /// All codes and tokens issued.
        var secrets: [String] = []
    }

    static let secret = "s3cret +/:"

    let state = Monitor(State())
    private let keys: [P256SigningKey]
    private let running = Monitor<Backend?>(nil)

    init() throws {
        self.keys = try (0..<2).map { _ in try #require(P256SigningKey.generate()) }
        let server = try Backend { [weak self] connection in
            while let request = try connection.request(), let self { try connection.send(self.response(request)) }
        }
        self.running.update { $0 = server }
    }

    var issuer: String { "http://\(self.running.now?.address ?? "")" }
    var requests: [Message] { self.running.now?.requests ?? [] }

    func stop() {
        for latch in self.state.now.latches.values { latch.open() }
        self.running.now?.stop()
    }

    func change(_ body: (inout State) -> Void) { self.state.update(body) }

    /// The forms received at a path.
    func forms(at path: String) -> [[String: String]] {
        self.requests.filter { $0.target == path }.map { Self.pairs($0.text) }
    }

    var refreshes: Int { self.forms(at: "/token").count { $0["grant_type"] == "refresh_token" } }

    /// The parameters of a URL or a form.
    static func pairs(_ text: String?) -> [String: String] {
        var pairs: [String: String] = [:]
        for pair in (text?.split(separator: "?").last ?? "").split(separator: "&") {
            let parts = pair.split(separator: "=", maxSplits: 1).map(String.init)
            pairs[parts[0]] = URLComponents(string: "?a=" + (parts.last ?? ""))?.queryItems?.first?.value
        }
        return pairs
    }

    /// Authorizes a login redirect and returns the callback parameters.
    func authorize(_ redirect: Message) throws -> [String: String] {
        try #require(redirect["location"]?.hasPrefix(self.issuer + "/authorize?") == true, "\(redirect.startLine)")
        let parameters = Self.pairs(redirect["location"])
        return ["code": self.issue("code", for: parameters), "state": parameters["state"] ?? "", "iss": self.issuer]
    }

    private func issue(_ kind: String, for grant: [String: String]? = nil) -> String {
        let text = "\(kind)-\(UInt32.random(in: 1 << 30 ... .max))"
        self.change {
            $0.grants[text] = grant
            $0.secrets.append(text)
        }
        return text
    }

    // MARK: Responses

    private static func json(_ defaults: Changes, _ changes: Changes) -> String {
        let members = defaults.merging(changes) { $1 }.filter { !$1.isEmpty }
        return "{\(members.map { "\"\($0)\": \($1)" }.joined(separator: ", "))}"
    }

    private static func encoded(_ bytes: some Sequence<UInt8>) -> String {
        Base64.encodedString(of: Array(bytes), as: .url)
    }

    private func response(_ request: Message) throws -> String {
        try self.state.now.latches[request.target]?.wait()
        let state = self.state.now
        if let status = state.failures[request.target] { return RawResponse.status("\(status) No") }
        switch request.target {
        case "/.well-known/openid-configuration":
            var metadata = [
                "issuer": "", "authorization_endpoint": "/authorize", "token_endpoint": "/token", "jwks_uri": "/keys",
                "userinfo_endpoint": "/person", "revocation_endpoint": "/revoke", "end_session_endpoint": "/leave",
            ].mapValues { "\"\(self.issuer)\($0)\"" }
            metadata["authorization_response_iss_parameter_supported"] = "true"
            metadata["token_endpoint_auth_methods_supported"] = #"["client_secret_basic", "client_secret_post"]"#
            return RawResponse.ok(Self.json(metadata, state.metadata))
        case "/keys": return RawResponse.ok(self.keySet)
        case "/person": return RawResponse.ok(Self.json(["sub": #""ann""#], state.userInfo))
        default: return self.responseForm(request, state)
        }
    }

    var keySet: String {
        let keys = self.state.now.shownKeys.map { index in
            let (x, y) = (Self.encoded(self.keys[index].x), Self.encoded(self.keys[index].y))
            return #"{"kty": "EC", "crv": "P-256", "kid": "\#(index)", "x": "\#(x)", "y": "\#(y)"}"#
        }
        return #"{"keys": [\#(keys.joined(separator: ", "))]}"#
    }

    private func responseForm(_ request: Message, _ state: State) -> String {
        let form = Self.pairs(request.text)
        let login = "Basic " + Base64.encodedString(of: Array("site:s3cret%20%2B%2F%3A".utf8))
        guard request["authorization"] == login || form["client_secret"] == Self.secret && state.rejectionOfBody == nil
        else { return RawResponse.status("\(state.rejectionOfBody ?? 401) No", #"{"error": "invalid_client"}"#) }
        let name = form["code"] ?? form["refresh_token"] ?? form["token"] ?? ""
        let grant = self.state.update { $0.grants.removeValue(forKey: name) }
        if request.target == "/revoke" { return RawResponse.ok() }
        let challenge = form["code_verifier"].map { Self.encoded(SHA256.hash(Array($0.utf8))) }
        let isCode = form["grant_type"] == "authorization_code"
        guard let grant, !isCode || form["redirect_uri"] == grant["redirect_uri"],
            !isCode || !state.checksVerifier || challenge == grant["code_challenge"]
        else { return RawResponse.status("400 No", #"{"error": "invalid_grant"}"#) }
        var tokens = [
            "id_token": self.token(nonce: isCode ? grant["nonce"] : nil), "access_token": self.issue("access"),
            "refresh_token": self.issue("refresh", for: grant), "token_type": "Bearer",
        ].mapValues { "\"\($0)\"" }
        tokens["expires_in"] = "\(isCode ? state.lifetime : 3_600)"
        return RawResponse.ok(Self.json(tokens, state.tokenResponse))
    }

    /// A signed token for the user ann in the group ops.
    func token(nonce: String? = nil) -> String {
        let (state, now) = (self.state.now, Int(WallClock.unixSeconds))
        let claims = [
            "iss": "\"\(self.issuer)\"", "aud": #""site""#, "sub": #""ann""#, "iat": "\(now)", "exp": "\(now + 3_600)",
            "nonce": nonce.map { "\"\($0)\"" } ?? "", "email": #""ann@example.com""#, "email_verified": "true",
            "groups": #"["ops"]"#,
        ]
        let head = Self.json(["alg": #""ES256""#, "kid": "\"\(state.signer)\""], state.tokenHead)
        let signed = "\(Self.encoded(head.utf8)).\(Self.encoded(Self.json(claims, state.claims).utf8))"
        let signature: [UInt8]? =
            switch state.tokenHead["alg"] {
            case #""none""#: []
            case #""HS256""#:
                HMACSHA256(key: SymmetricKey(data: Array(Self.secret.utf8))).authenticationCode(of: Array(signed.utf8))
            default: self.keys[state.signer].signature(of: Array(signed.utf8))
            }
        let token = "\(signed).\(Self.encoded(signature ?? []))"
        self.change { $0.secrets.append(token) }
        return token
    }
}
