import Base
import Cryptography

/// Obtains a certificate from an authority (RFC 8555), or just an account there, without I/O of its own.
///
/// It takes the authority's answers and returns what is to be done next. One request is under way at a time.
struct OrderMachine: Sendable {
    /// A request, after which ``received(_:)`` is called with the answer, or ``unanswered(_:)`` when there is none.
    struct Request: Sendable, Equatable {
        /// The HTTP methods that the protocol uses.
        enum ACMEMethod: String, Sendable { case get = "GET", head = "HEAD", post = "POST" }

        var method: ACMEMethod
        var url: String
        /// Signed JSON; empty for other methods than POST.
        var body: [UInt8] = []
    }

    /// The parts of an HTTP answer that matter here.
    struct Answer: Sendable {
        var status: Int
        var body: [UInt8] = []
        /// `Replay-Nonce`.
        var nonce: String?
        /// `Location`.
        var location: String?
        /// `Retry-After`, as a time from now.
        var retryAfter: Duration?
        /// The URLs of the same certificate with other chains (`Link` with `rel="alternate"`).
        var alternates: [String] = []
    }

    /// The way to prove control over a name.
    enum Challenge: String, Sendable, Codable {
        /// By an HTTP answer on port 80 of the name.
        case http = "http-01"
        /// By a certificate on port 443 of the name (RFC 8737).
        case tls = "tls-alpn-01"
        /// By a TXT record below the name.
        case dns = "dns-01"
    }

    /// The response to a challenge, which proves control over a name.
    struct Proof: Sendable, Equatable {
        /// The name, without the `*.` of a wildcard.
        var name: String
        /// The challenge's token, which the authority asks for.
        var token: String
        /// The response that the authority expects.
        var authorization: String
        /// The way in which the authority comes to see it.
        var challenge = Challenge.http
        /// The text of the TXT record `_acme-challenge.NAME`.
        var record: String { Base64.text(of: SHA256.hash(Array(authorization.utf8)), as: .url) }
        /// What the members know the proof by: the token, which an authority asks for by HTTP, or a text with the name.
        var question: String { challenge == .tls ? "\(challenge.rawValue) \(name)" : token }
    }

    /// The certificate that is to be obtained.
    struct Goal: Sendable {
        /// The DNS names, which may begin with `*.`, and IP addresses.
        var names: [String]
        /// The certificate signing request in DER.
        var request: [UInt8]
        /// The URL of an earlier order with the same signing request, which is to be continued; nil to place a new one.
        var order: String?
        /// The identifier (RFC 9773) of the certificate that this one replaces; authorities may have higher limits for renewals.
        var replaces: String?
        /// The way to prove control over the name.
        var challenge: Challenge
        /// Another way, which is tried when the authority does not find the proof.
        var otherChallenge: Challenge?
        /// The kind of certificate, as the authority names it; nil for its usual one.
        var profile: String?
        /// The common name of the authority that the chain is to lead to; nil for any.
        var chain: String?
    }

    /// What the caller is to do next.
    enum Step: Sendable, Equatable {
        case send(Request)
        /// Wait, then call ``OrderMachine/resume()``.
        case wait(Duration)
        /// Publish these where the authority looks for them, then call ``OrderMachine/resume()``.
        case prove([Proof])
        /// Nothing more: the account exists, and no certificate was asked for.
        case registered
        /// Nothing more: this is the certificate with its chain, in PEM.
        case issued([UInt8])
        /// Nothing more: there is no certificate.
        case failed(Failure)
    }

    /// Why there is no certificate.
    struct Failure: Error, Sendable, Equatable {
        /// The reason in one line, for operators.
        var text: String
        /// Whether the order can be continued later.
        var isTemporary = false
        /// How long the authority asks to wait before the next request.
        var retryAfter: Duration?
        /// The URL of an account that the authority has closed, so that a new one is needed; nil for all other failures.
        var closedAccount: String?
    }

    /// What the next signed request is for.
    enum Stage: Sendable, Equatable {
        /// The account is created, or found by its key.
        case account
        /// The account gets another email address.
        case contact
        case order
        /// The order's state is read; it may be the order of an earlier attempt.
        case look
        /// The authorizations at these URLs are read one after the other.
        case authorizations([String])
        /// The order has failed, and the authorizations at these URLs may say why; the text holds if none does.
        case reasons([String], otherwise: String)
        /// None yet: the proofs have to be published before the authority is told to check them.
        case prove
        /// The authority is told to check the challenges at these URLs.
        case tell([String])
        /// The signing request is sent to this URL.
        case finalize(String)
        /// The certificate is fetched from this URL.
        case fetch(String)
        /// The same certificate is fetched from these URLs one after the other, until its chain is the wanted one.
        case alternates([String])
    }

    /// What the request under way asks for.
    enum Question: Sendable { case directory, nonce, signed }

    /// Failed attempts in a row after which the order is given up for now.
    static let triesMax = 4
    /// How often a request is repeated because the authority refused its nonce.
    static let noncesMax = 20
    /// The longest pause between two attempts; if the authority asks for more, the order is given up for now.
    static let waitMax = Duration.seconds(20)
    /// How often the certificate is requested by one order.
    static let finalizationsMax = 10

    /// The account, whose ``AccountKey/url`` is set once it is known.
    var account: AccountKey
    /// The order's URL; nil before it is placed, and after it has failed for good.
    var order: String?
    let directoryURL: String
    let email: String?
    /// The email address that the authority has.
    var knownEmail: String?
    /// Why the authority does not take the email address; an order does not need it.
    var emailProblem: String?
    let binding: AccountKey.Binding?
    var goal: Goal?
    var stage: Stage
    var question = Question.directory
    var directory: Directory?
    var nonce: String?
    /// Attempts that failed in a row.
    var tries = 0
    var refusedNonces = 0
    /// How often the order was read while it was not ready.
    var looks = 0
    var finalizations = 0
    /// The certificate with its usual chain, while another chain is looked for.
    var usualChain: [UInt8] = []
    /// Why the first way to prove the name has failed.
    var refutation: String?
    /// What the authority said last about a proof or the order, while there is still hope.
    var remark: String?
    /// The account at the beginning, once the authority does not know it any more.
    var closedAccount: String?
    /// Whether this machine created the account.
    var isAccountNew = false
    var proofs: [(proof: Proof, url: String)] = []
    /// Whether the authority was told to check the proofs.
    var areProofsTold = false

    /// A machine that has not begun: call ``resume()`` first.
    ///
    /// - Parameters:
    ///   - directory: The URL of the authority's directory.
    ///   - account: The account, with or without a URL.
    ///   - email: The address at which the authority may contact the operator.
    ///   - knownEmail: The address that it was told for this account.
    ///   - binding: The external account that a new account is bound to.
    ///   - goal: The certificate to obtain; nil for just an account.
    init(
        directory: String,
        account: AccountKey,
        email: String? = nil,
        knownEmail: String? = nil,
        binding: AccountKey.Binding? = nil,
        goal: Goal?
    ) {
        self.directoryURL = directory
        self.account = account
        self.email = email
        self.knownEmail = knownEmail
        self.binding = binding
        self.goal = goal
        self.order = goal?.order
        self.stage = .account
        if account.url != nil { self.stage = self.stageWithAccount }
    }

    /// The first stage once there is an account.
    var stageWithAccount: Stage {
        email != knownEmail && emailProblem == nil ? .contact : order == nil ? .order : .look
    }

    /// Begins, or continues after a wait or once the proofs are published.
    mutating func resume() -> Step {
        if case .prove = stage {
            areProofsTold = true
            stage = .tell(proofs.map(\.url))
        }
        return proceed()
    }

    /// The next step, which is a request unless something else has to come first.
    mutating func proceed() -> Step {
        guard let directory else {
            question = .directory
            return .send(Request(method: .get, url: directoryURL))
        }
        if case .prove = stage { return .prove(proofs.map(\.proof)) }
        if ![.account, .contact].contains(stage), goal == nil { return .registered }
        if stage == .order, let profile = goal?.profile, directory.meta?.profiles?[profile] == nil {
            let offered = directory.meta?.profiles?.keys.sorted().joined(separator: ", ") ?? "none"
            return .failed(Failure(text: "the authority has no profile \(profile); it has: \(offered)"))
        }
        guard let nonce else {
            question = .nonce
            // Proxies in between may answer the one or the other.
            return .send(Request(method: tries.isMultiple(of: 2) ? .head : .get, url: directory.newNonce))
        }
        self.nonce = nil
        question = .signed
        let (url, payload) = message(directory)
        return .send(
            Request(method: .post, url: url, body: SignedMessage.bytes(payload, to: url, nonce: nonce, by: account))
        )
    }

    /// The URL and the payload of the next signed request.
    private func message(_ directory: Directory) -> (url: String, payload: [UInt8]) {
        switch stage {
        case .account: (directory.newAccount, JSONText.encode(newAccount(directory)))
        case .contact: (account.url ?? directory.newAccount, JSONText.encode(["contact": contact ?? []]))
        case .order: (directory.newOrder, JSONText.encode(newOrder(directory)))
        case .look, .prove: (order ?? directory.newOrder, [])
        case .authorizations(let urls), .reasons(let urls, _), .alternates(let urls): (urls.first ?? "", [])
        case .tell(let urls): (urls.first ?? "", Array("{}".utf8))
        case .finalize(let url): (url, JSONText.encode(["csr": Base64.text(of: goal?.request ?? [], as: .url)]))
        case .fetch(let url): (url, [])
        }
    }

    private var contact: [String]? { email.map { ["mailto:\($0)"] } }

    private struct NewAccount: Encodable {
        var termsOfServiceAgreed = true
        var contact: [String]?
        var externalAccountBinding: BoundAccount?

        private enum CodingKeys: String, CodingKey { case termsOfServiceAgreed, contact, externalAccountBinding }
    }

    private func newAccount(_ directory: Directory) -> NewAccount {
        NewAccount(
            contact: contact,
            externalAccountBinding: binding.map { SignedMessage.binding($0, of: account.key, to: directory.newAccount) }
        )
    }

    private struct NewOrder: Encodable {
        struct Identifier: Encodable {
            var type: String
            var value: String

            private enum CodingKeys: String, CodingKey { case type, value }
        }

        var identifiers: [Identifier]
        var profile: String?
        var replaces: String?

        private enum CodingKeys: String, CodingKey { case identifiers, profile, replaces }
    }

    private func newOrder(_ directory: Directory) -> NewOrder {
        NewOrder(
            identifiers: (goal?.names ?? []).map {
                .init(type: IPAddress($0) == nil ? "dns" : "ip", value: $0)
            },
            profile: goal?.profile,
            replaces: directory.renewalInfo == nil ? nil : goal?.replaces
        )
    }
}
