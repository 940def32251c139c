import Access
import ApusConfiguration
import Base
import Certificates
import EventLoops
import HTTPWire
import Routing

/// What a client sends to prove who it is: a password or a token.
struct Proof: Sendable {
    /// The result of checking a proof.
    enum Finding: Sendable {
        /// It is valid, and its client is this one; nil where the proof itself says who that is.
        case good(ProvenClient?)
        /// It is not valid, for this reason.
        case bad(String)
        /// It cannot be checked yet, for this reason.
        case unclear(String)
    }

    /// A keyed hash of the proof and of what it is compared with, from which neither can be derived.
    let key: [UInt8]
    /// Who the client is if the proof is valid.
    let client: ProvenClient
    /// Checks the proof, which may take long; also returns for how many nanoseconds the result is valid.
    let examine: @Sendable () -> (Finding, lifetime: UInt64)
}

/// A kind of authentication that needs a proof in each request.
protocol ProofGate: Sendable {
    var findings: ProofCache { get }

    /// The proof in a request; nil when there is none.
    ///
    /// `token`: What its query had by the name that is for tokens; nil for nothing.
    func proof(in request: RequestView, token: [UInt8]?) -> Proof?

    /// The value of `WWW-Authenticate` for a client that is refused; `isWrong`: whether its request had a proof.
    func challenge(isWrong: Bool) -> String
}

/// `basic_auth`: names and passwords.
struct PasswordGate: ProofGate {
    /// Nanoseconds for which the result is kept for a right password, and for a wrong one.
    private static let lifetimes: (right: UInt64, wrong: UInt64) = (300_000_000_000, 10_000_000_000)

    let findings: ProofCache
    private let userHeader: String?
    private let users: @Sendable () -> PasswordBook
    private let realm: String
    private let field = RequestField("authorization")

    /// `findings`: The cache of results, which also reads the files; throws for one that cannot be used.
    init(_ passwords: Route.Passwords, findings: ProofCache) throws {
        var own = PasswordBook()
        for (name, text) in passwords.users {
            guard let hash = PasswordHash(text) else {
                throw TLSFault("basic_auth.users.\(name)", "is not the hash of a password")
            }
            own.add(name, hash)
        }
        if let path = passwords.file {
            let written = own
            let file = try findings.file(path) { bytes in
                try AccessFileCheck.users(bytes, path).joined(with: written)
            }
            self.users = { file.present.content }
        } else {
            let written = own
            self.users = { written }
        }
        self.findings = findings
        self.userHeader = passwords.userHeader
        self.realm = passwords.realm.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"")
    }

    func proof(in request: RequestView, token: [UInt8]?) -> Proof? {
        let credentials = self.field.withFirst(in: request) { $0.flatMap { Credentials(authorization: $0) } }
        guard let credentials else { return nil }
        let users = self.users()
        let hash = users.hash(of: credentials.user)?.text ?? ""
        return Proof(
            key: self.findings.key(
                "password",
                [credentials.user.utf8, hash.utf8].map { Array($0) } + [credentials.password]
            ),
            client: ProvenClient(
                user: credentials.user,
                lines: self.userHeader.map { [($0, Array((TokenValue.text(credentials.user).fieldText ?? "").utf8))] }
                    ?? []
            )
        ) {
            switch users.check(credentials) {
            case .right: (.good(nil), Self.lifetimes.right)
            case .wrongPassword: (.bad("the password is wrong"), Self.lifetimes.wrong)
            case .unknownUser: (.bad("there is no such user"), Self.lifetimes.wrong)
            }
        }
    }

    func challenge(isWrong: Bool) -> String { "Basic realm=\"\(self.realm)\", charset=\"UTF-8\"" }
}

/// `jwt`: JSON Web Tokens.
struct TokenGate: ProofGate {
    /// How long the result is kept: seconds for a good token, nanoseconds for a bad one, which may become valid as soon as a
    /// clock has moved.
    private static let lifetimes: (good: Double, bad: UInt64) = (300, 1_000_000_000)

    let findings: ProofCache
    private let keys: @Sendable () -> AccessFile<KeySet>.Snapshot?
    /// Called when a token names a key that is missing.
    private let missesKey: @Sendable () -> Void
    private let rules: TokenRules
    private let cookie: [UInt8]?
    private let claims: [Route.HeaderLine]
    /// The `openid` beside it, whose `allow` holds for tokens too.
    private let signIn: Route.OpenID?
    /// Stands for what a token must have and what is taken from it: routes with other rules may have the same keys.
    private let mark: [UInt8]
    private let field = RequestField("authorization")

    /// `findings`: The cache of results, which also reads the files; throws for one that cannot be used.
    init(_ tokens: Route.Tokens, findings: ProofCache, beside signIn: Route.OpenID? = nil) throws {
        (self.findings, self.signIn) = (findings, signIn)
        switch tokens.keys {
        case .file(let path):
            let file = try findings.file(path) { try AccessFileCheck.keys($0, path) }
            self.keys = { file.present }
            self.missesKey = {}
        case .url(let url):
            let fetched = try findings.keys(at: url)
            self.keys = { fetched.present }
            self.missesKey = { fetched.noteMissing() }
        }
        self.rules = TokenRules(
            issuers: tokens.issuers,
            audiences: tokens.audiences,
            leeway: Int(tokens.leeway.components.seconds)
        )
        self.cookie = tokens.cookie.map { Array($0.utf8) }
        self.claims = tokens.claimHeaders
        // Results by the rules of `openid` are this gate's alone.
        let own = signIn == nil ? [] : ["\(UInt64.random(in: .min ... .max))"]
        let lists = [tokens.issuers, tokens.audiences, self.claims.flatMap { [$0.name, $0.value] }, own]
        self.mark = findings.key(
            "rules",
            ["\(self.rules.leeway)"].map { Array($0.utf8) }
                + lists.flatMap { list in [Array("\(list.count)".utf8)] + list.map { Array($0.utf8) } }
        )
    }

    func proof(in request: RequestView, token: [UInt8]?) -> Proof? {
        let sent: [UInt8]? =
            if let cookie = self.cookie {
                cookie.withUnsafeBytes {
                    RequestValues.cookie($0, parser: request.parser, bytes: request.bytes).map { Array($0) }
                }
            } else {
                self.field.withFirst(in: request) { $0.flatMap { SignedToken.bearer(authorization: $0) } }
            }
        guard let text = sent ?? token else { return nil }
        guard let keys = self.keys() else {
            return Proof(key: [], client: ProvenClient()) { (.unclear("the keys of tokens are not there yet"), 0) }
        }
        let (rules, claims, missesKey, signIn) = (self.rules, self.claims, self.missesKey, self.signIn)
        // Each file, and each reload, has generations of its own, so a result never counts for other keys.
        let key = self.findings.key("token", [Array("\(keys.generation)".utf8), self.mark, text])
        return Proof(key: key, client: ProvenClient()) {
            let now = Int(WallClock.seconds)
            do throws(TokenFault) {
                let token = try SignedToken(text, keys: keys.content, rules: rules, now: now)
                let left = token.expiry.map { $0 + Double(rules.leeway) - Double(now) } ?? Self.lifetimes.good
                if let signIn, !token.claims.meet(signIn) {
                    return (.bad("the token is not among those of allow"), Self.lifetimes.bad)
                }
                var lines: [FieldLine] = claims.compactMap { claim in
                    token.claim(claim.value)?.fieldText.map { (claim.name, Array($0.utf8)) }
                }
                if let signIn, claims.isEmpty { lines = token.claims.fields(for: signIn) }
                let client = ProvenClient(lines, fallback: token.claim("sub")?.fieldText ?? "")
                return (.good(client), UInt64(min(left, Self.lifetimes.good) * 1e9))
            } catch {
                if error == .unknownKey { missesKey() }
                return (.bad(error.text), Self.lifetimes.bad)
            }
        }
    }

    func challenge(isWrong: Bool) -> String { isWrong ? "Bearer error=\"invalid_token\"" : "Bearer" }
}
