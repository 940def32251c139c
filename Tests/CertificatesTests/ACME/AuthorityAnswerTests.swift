import Cryptography
import Testing

@testable import Certificates

/// For any ACME response, an attempt terminates without flooding the server, and a later one gets a certificate.
@Suite struct ACMEResponseTests {
    /// A fixed response for all requests with this path prefix.
    struct CannedResponse: Sendable, CustomTestStringConvertible {
        var path: String
        var status = 200
        var text: String

        var testDescription: String { "\(path): \(status) \(text.prefix(200))" }
        var answer: ACMEOrderMachine.Response {
            .init(status: status, body: Array(text.utf8), location: "https://ca.test/\(path)")
        }
    }

    /// The result of an attempt.
    private struct Attempt {
        var end: ACMEOrderMachine.Step
        var order: String?
        /// The most requests sent without a delay.
        var haste = 0
        var requests = 0
    }

    private static let start = "https://ca.test"
    /// Shorter than in production, which is enough to detect a loop.
    private static let patience = Duration.seconds(20)

    private let key: SigningKey
    private var authority: MockACMEServer
    /// The account's URL; nil where it has yet to be made.
    private var account: String? = "https://ca.test/account/7"

    init() throws {
        key = try #require(SigningKey.make())
        authority = MockACMEServer(key: key)
        authority.hasAccount = true
    }

    /// Lets an attempt run until it ends, or has taken too long.
    private mutating func attempt(order: String?) -> Attempt {
        var machine = ACMEOrderMachine(
            directory: MockACMEServer.directory,
            account: ACMEAccountKey(key: key, url: account),
            goal: .init(names: ["a.test"], request: [1], order: order, challenge: .http)
        )
        var (attempt, time, inRow) = (Attempt(end: .registered), Duration.zero, 0)
        var step = machine.resume()
        while time < Self.patience {
            switch step {
            case .send(let request):
                inRow += 1
                attempt.requests += 1
                attempt.haste = max(attempt.haste, inRow)
                guard inRow < 100 else { return attempt }
                step = machine.received(authority.answer(request))
            case .wait(let pause):
                time += pause
                inRow = 0
                step = machine.resume()
            case .prove(let proofs):
                authority.proofs += proofs
                step = machine.resume()
            case .registered, .issued, .failed:
                (attempt.end, attempt.order) = (step, machine.order)
                return attempt
            }
        }
        (attempt.end, attempt.order) = (.failed(.init(text: "late", isTemporary: true)), machine.order)
        return attempt
    }

    /// Orders as ``CertificateMachine`` does, attempt by attempt, until there is a certificate; nil when there is none.
    private mutating func allAttempts() -> [Attempt]? {
        var (attempts, order) = ([Attempt](), String?.none)
        for number in 1...CertificateStateMachine.failuresPerOrder + 1 {
            let next = attempt(order: order)
            attempts.append(next)
            if case .issued = next.end { return attempts }
            guard case .failed(let failure) = next.end else { return nil }
            let isOver = !failure.isTemporary || number.isMultiple(of: CertificateStateMachine.failuresPerOrder)
            order = isOver ? nil : next.order
        }
        return nil
    }

    private func reason(_ attempt: Attempt?) -> String {
        if case .failed(let failure)? = attempt?.end { failure.text } else { "" }
    }

    /// Returns variants of a JSON object, each with one member missing or null.
    private static func texts(_ fields: [(String, String)]) -> [String] {
        func text(_ fields: [(String, String)]) -> String {
            "{" + fields.map { "\"\($0.0)\":\($0.1)" }.joined(separator: ",") + "}"
        }
        return [text(fields)]
            + fields.indices.flatMap { index in
                var (missing, null) = (fields, fields)
                missing.remove(at: index)
                null[index].1 = "null"
                return [text(missing), text(null)]
            }
    }

    // MARK: RFC 8555, 7.1.1 and 7.1.2

    static let directories: [CannedResponse] = {
        let needed = ["newNonce": "nonce", "newAccount": "new-account", "newOrder": "new-order"]
            .map { "\"\($0)\":\"\(start)/\($1)\"" }.joined(separator: ",")
        let metas = texts([
            ("termsOfService", "\"\(start)/terms\""), ("website", "\"\(start)\""), ("caaIdentities", "[\"ca.test\"]"),
            ("externalAccountRequired", "false"), ("profiles", #"{"short":"six days"}"#),
        ])
        return metas.flatMap { meta in
            texts([
                ("newAuthz", "\"\(start)/new-authz\""), ("revokeCert", "\"\(start)/revoke\""),
                ("keyChange", "\"\(start)/key\""), ("meta", meta),
            ]).map { CannedResponse(path: "dir", text: "{\(needed),\($0.dropFirst())") }
        }
    }()

    @Test(arguments: directories) mutating func a_directory_needs_three_URLs_only(saying: CannedResponse) {
        authority.habits = [(saying.path, saying.answer)]
        #expect(attempt(order: nil).end == .issued(MockACMEServer.certificate(0)))
    }

    static let accounts: [CannedResponse] = ["valid", "deactivated", "revoked", "odd"].flatMap { state in
        texts([
            ("status", "\"\(state)\""), ("contact", "[\"mailto:ops@a.test\"]"), ("termsOfServiceAgreed", "true"),
            ("externalAccountBinding", "{}"), ("orders", "\"\(start)/orders/7\""),
        ]).map { CannedResponse(path: "new-account", text: $0) }
    }

    @Test(arguments: accounts) mutating func an_account_in_any_state_leads_on(saying: CannedResponse) {
        authority.habits = [(saying.path, saying.answer)]
        account = nil
        let end = attempt(order: nil).end
        if saying.text.contains("deactivated") || saying.text.contains("revoked") {
            guard case .failed(let failure) = end else { return #expect(Bool(false), "\(end)") }
            #expect(failure.text.hasPrefix("ACME account is "))
        } else {
            #expect(end == .issued(MockACMEServer.certificate(0)))
        }
    }

    // MARK: RFC 8555, 7.1.3 and 7.1.6

    private static let states = ["pending", "ready", "processing", "valid", "invalid", "unheard-of"]
    static let orders: [CannedResponse] = states.flatMap { state in
        texts([
            ("status", "\"\(state)\""), ("expires", "\"2026-12-24T00:00:00Z\""),
            ("identifiers", #"[{"type":"dns","value":"a.test"}]"#), ("notBefore", "\"2026-12-24T00:00:00Z\""),
            ("notAfter", "\"2026-12-25T00:00:00Z\""), ("error", #"{"type":"a:unauthorized","detail":"no"}"#),
            ("authorizations", #"["\#(start)/authorization/0"]"#), ("finalize", "\"\(start)/finalize/0\""),
            ("certificate", "\"\(start)/certificate/0\""),
        ]).map { CannedResponse(path: "order/0", text: $0) }
    }

    @Test(arguments: orders) mutating func an_order_in_any_state_leads_on(saying: CannedResponse) throws {
        authority.habits = [(saying.path, saying.answer)]
        let attempts = try #require(allAttempts())
        #expect(attempts.allSatisfy { $0.haste <= 10 && $0.requests <= 30 })
        #expect(authority.offences == [])
    }

    // MARK: RFC 8555, 7.1.4

    static let authorizations: [CannedResponse] = {
        func authorizations(_ state: String, _ challenge: String) -> [CannedResponse] {
            texts([
                ("identifier", #"{"type":"dns","value":"a.test"}"#), ("status", "\"\(state)\""),
                ("expires", "\"2026-12-24T00:00:00Z\""), ("challenges", "[\(challenge)]"), ("wildcard", "false"),
            ]).map { CannedResponse(path: "authorization/0", text: $0) }
        }
        let challenges = ["pending", "processing", "valid", "invalid", "odd"].map { state in
            texts([
                ("type", "\"http-01\""), ("url", "\"\(start)/challenge/0\""), ("status", "\"\(state)\""),
                ("token", "\"t\""), ("validated", "\"2026-12-24T00:00:00Z\""),
                ("error", #"{"type":"a:connection","detail":"no"}"#),
            ])
        }
        let states = ["pending", "valid", "invalid", "deactivated", "expired", "revoked", "odd"]
        return states.flatMap { authorizations($0, challenges[0][0]) }
            + challenges.joined().compactMap { authorizations("pending", $0).first }
    }()

    @Test(arguments: authorizations) mutating func an_authorization_in_any_state_leads_on(saying: CannedResponse) throws {
        authority.habits = [(saying.path, saying.answer)]
        let attempts = try #require(allAttempts())
        #expect(attempts.allSatisfy { $0.haste <= 10 && $0.requests <= 30 })
        #expect(authority.offences == [])
    }

    // MARK: Intermediate proxies

    private static let paths = [
        "dir", "nonce", "new-order", "order/0", "authorization/0", "challenge/0", "finalize/0", "certificate/0",
    ]
    static let pages: [CannedResponse] = paths.flatMap { path in
        [(200, "<title>Log in</title>"), (200, ""), (302, ""), (403, "<p>Forbidden"), (404, "gone"), (502, "<h1>502")]
            .map { CannedResponse(path: path, status: $0, text: $1) }
    }

    @Test(arguments: pages) mutating func a_page_of_a_proxy_stops_only_while_it_is_shown(saying: CannedResponse) {
        authority.habits = [(saying.path, saying.answer)]
        // Only the header of a nonce response matters.
        authority.givesNonces = saying.path != "nonce"
        let first = attempt(order: nil)
        #expect(first.haste <= 10)
        authority.habits = []
        authority.givesNonces = true
        let second = attempt(order: first.order)
        if case .issued = second.end {} else { Issue.record("\(second.end)") }
    }

    @Test mutating func the_log_has_what_a_proxy_says() {
        authority.habits = [("new-order", .init(status: 403, body: Array("<b>Blocked</b>\nby policy".utf8)))]
        #expect(reason(attempt(order: nil)) == "status 403, Blocked by policy")
    }

    // MARK: Permanent failures

    @Test mutating func an_order_that_is_over_fails_with_what_the_authority_says() {
        let over =
            #"{"status":"invalid","expires":"2026-12-24T00:00:00Z","#
            + #""authorizations":["\#(Self.start)/authorization/0"]}"#
        authority.habits = [("order/0", CannedResponse(path: "order/0", text: over).answer)]
        let attempt = attempt(order: nil)
        #expect(reason(attempt).hasPrefix("order is invalid") && reason(attempt).hasSuffix("2026-12-24T00:00:00Z"))
        #expect(attempt.order == nil)
    }

    @Test mutating func a_missing_nonce_is_told() {
        authority.givesNonces = false
        #expect(reason(attempt(order: nil)) == "ACME server sent no nonce")
        #expect(authority.log.filter { $0 == "nonce" }.count == ACMEOrderMachine.triesMax)
    }

    @Test mutating func an_account_that_was_closed_is_told_by_its_URL() {
        authority.habits = [
            ("new-order", authority.refusal("unauthorized", status: 403)),
            ("new-account", authority.refusal("unauthorized", status: 403)),
        ]
        let closed = ACMEOrderMachine.Failure(
            text: "unauthorized: so it is",
            closedAccount: "https://ca.test/account/7"
        )
        #expect(attempt(order: nil).end == .failed(closed))
        authority.habits[1].answer = CannedResponse(path: "account/7", text: #"{"status":"deactivated"}"#).answer
        #expect(reason(attempt(order: nil)) == "ACME account is deactivated")
    }

    @Test func all_parts_of_a_problem_are_told_in_one_line() {
        let text = #"""
            {"type":"urn:ietf:params:acme:error:compound","detail":"two\nnames","instance":"https://ca.test/terms",
            "subproblems":[{"type":"x","detail":"forbidden","identifier":{"type":"dns","value":"a.test"}}]}
            """#
        let problem = ACMEProblem.read(Array(text.utf8))
        #expect(problem?.text == "compound: two names: a.test: forbidden: https://ca.test/terms")
    }
}
