import Cryptography
import Testing

@testable import Certificates

@Suite struct ACMEOrderStateMachineTests {
    private let key: P256SigningKey
    private var server: MockACMEServer

    init() throws {
        key = try #require(P256SigningKey.generate())
        server = MockACMEServer(key: key)
    }

    /// Runs a state machine against the mock server and returns its final step and its delays.
    ///
    /// `hidden` lists the challenge types whose validation fails.
    private mutating func run(
        _ machine: inout ACMEOrderStateMachine,
        hiding hidden: [ACMEOrderStateMachine.ChallengeType] = []
    )
        -> (
            ACMEOrderStateMachine.Step, [Duration]
        )
    {
        var waits: [Duration] = []
        var step = machine.resume()
        for _ in 0..<200 {
            switch step {
            case .send(let request): step = machine.received(server.respond(request))
            case .wait(let time):
                waits.append(time)
                step = machine.resume()
            case .provision(let challenges):
                server.challengeResponses += challenges.filter { !hidden.contains($0.challenge) }
                step = machine.resume()
            case .registered, .issued, .failed: return (step, waits)
            }
        }
        return (.failed(.init(text: "no end")), waits)
    }

    private func machine(
        order: String? = nil,
        replaces: String? = nil,
        account: String? = nil,
        knownEmail: String? = "ops@a.test"
    ) -> ACMEOrderStateMachine {
        ACMEOrderStateMachine(
            directory: MockACMEServer.directory,
            account: ACMEAccountKey(key: key, url: account),
            email: "ops@a.test",
            registeredEmail: account == nil ? nil : knownEmail,
            orderRequest: .init(
                names: ["a.test"],
                csrDER: [1, 2, 3],
                resumedOrderURL: order,
                replacedCertificateID: replaces,
                challenge: .http
            )
        )
    }

    @Test mutating func an_order_registers_an_account_and_gets_a_certificate() {
        var machine = machine()
        let (end, _) = run(&machine)
        #expect(end == .issued(MockACMEServer.certificate(0)))
        #expect(machine.account.url == "https://ca.test/account/7")
        #expect(machine.order == "https://ca.test/order/0")
        #expect(server.orders.count == 1)
        #expect(server.violations == [])
    }

    @Test(arguments: ["", "../token", "token=", "two words"])
    mutating func a_token_that_is_not_base64url_is_not_provisioned(token: String) {
        let text = """
            {"identifier":{"value":"a.test"},"status":"pending","challenges":\
            [{"type":"http-01","url":"https://ca.test/challenge/0","status":"pending","token":"\(token)"}]}
            """
        server.fixedResponses = [("authorization", .init(status: 200, body: Array(text.utf8)))]
        var machine = machine()
        #expect(run(&machine).0 == .failed(.init(text: "ACME server sent a token that is not base64url")))
        #expect(server.challengeResponses == [])
    }

    @Test(arguments: [2, 3]) mutating func the_last_retry_after_server_errors_omits_replaces(errors: Int) {
        server.oneShotResponses = Array(repeating: ("new-order", .init(status: 500)), count: errors)
        var machine = machine(replaces: "a.b")
        #expect(run(&machine).0 == .issued(MockACMEServer.certificate(0)))
        #expect(server.orders.map(\.replaces) == [errors == 2 ? "a.b" : nil])
    }

    @Test mutating func a_conflict_means_that_validation_has_begun() {
        server.responsesAfterProcessing = [("challenge", server.rejection("conflict", status: 409))]
        var machine = machine()
        #expect(run(&machine).0 == .issued(MockACMEServer.certificate(0)))
        #expect(server.log.count { $0.hasPrefix("challenge") } == 1 && server.violations == [])
    }

    @Test func a_long_problem_keeps_its_link() {
        let link = "https://ca.test/unpause?jwt=" + String(repeating: "a", count: 900)
        let summary = ACMEProblem(detail: String(repeating: "a.test, ", count: 100) + link).summary
        #expect(summary.hasSuffix(" " + link) && summary.count <= 301 + link.count)
        #expect(ACMEProblem(detail: String(repeating: link + " ", count: 100)).summary.count < 4_400)
    }

    @Test mutating func an_account_alone_places_no_order() {
        var machine = ACMEOrderStateMachine(
            directory: MockACMEServer.directory,
            account: ACMEAccountKey(key: key),
            orderRequest: nil
        )
        #expect(run(&machine).0 == .registered)
        #expect(server.hasAccount)
        #expect(server.orders.isEmpty)
    }

    @Test mutating func an_earlier_order_is_resumed() {
        var first = machine()
        var step = first.resume()
        while first.order == nil, case .send(let request) = step { step = first.received(server.respond(request)) }
        var second = machine(order: first.order, account: first.account.url)
        #expect(run(&second).0 == .issued(MockACMEServer.certificate(0)))
        #expect(server.orders.count == 1)
        // Resume once more after the order is complete.
        var third = machine(order: first.order, account: first.account.url)
        #expect(run(&third).0 == .issued(MockACMEServer.certificate(0)))
        #expect(server.orders.count == 1)
        #expect(server.violations == [])
    }

    @Test mutating func a_missing_or_failed_earlier_order_is_replaced() {
        var gone = machine(order: "https://ca.test/order/9", account: "https://ca.test/account/7")
        #expect(run(&gone).0 == .issued(MockACMEServer.certificate(0)))
        server.orders[0].isValidated = false
        server.challengeResponses = []
        var failed = machine(order: "https://ca.test/order/0", account: "https://ca.test/account/7")
        #expect(run(&failed).0 == .issued(MockACMEServer.certificate(1)))
        #expect(server.violations == [])
    }

    @Test mutating func bad_nonces_are_retried() {
        for _ in 0..<10 { server.oneShotResponses.append(("new-order", server.rejection("badNonce"))) }
        var machine = machine()
        let (end, waits) = run(&machine)
        #expect(end == .issued(MockACMEServer.certificate(0)))
        #expect(waits.count == 2)
        #expect(server.violations == [])
    }

    @Test mutating func transient_server_errors_are_retried() {
        server.oneShotResponses = [
            ("dir", .init(status: 502, body: Array("<html>".utf8))),
            ("new-order", .init(status: 200, body: Array("{".utf8))),
            ("finalize", .init(status: 500)),
            ("certificate", server.rejection("rateLimited", status: 429, retryAfter: .seconds(3))),
        ]
        var machine = machine()
        let (end, waits) = run(&machine)
        #expect(end == .issued(MockACMEServer.certificate(0)))
        #expect(waits.contains(.seconds(3)))
        #expect(server.violations == [])
    }

    @Test mutating func an_unresponsive_server_ends_the_attempt_but_keeps_the_order() {
        var machine = machine()
        var step = machine.resume()
        while machine.order == nil, case .send(let request) = step {
            step = machine.received(server.respond(request))
        }
        var waits = 0
        loop: while true {
            switch step {
            case .wait:
                waits += 1
                step = machine.resume()
            case .send: step = machine.requestFailed("connect timeout")
            default: break loop
            }
        }
        #expect(step == .failed(.init(text: "connect timeout", isTemporary: true)))
        #expect(waits == 3)
        #expect(machine.order == "https://ca.test/order/0")
    }

    @Test mutating func a_long_rate_limit_is_reported_without_waiting() {
        let limit = server.rejection("rateLimited", status: 429, retryAfter: .seconds(7_200))
        server.oneShotResponses = [("new-order", limit)]
        var machine = machine()
        let failure = ACMEOrderStateMachine.Failure(
            text: "rateLimited: so it is",
            isTemporary: true,
            retryAfter: .seconds(7_200)
        )
        #expect(run(&machine).0 == .failed(failure))
    }

    @Test mutating func a_challenge_error_is_reported() {
        var machine = machine()
        #expect(run(&machine, hiding: [.http]).0 == .failed(.init(text: "unauthorized: not found there")))
        #expect(machine.order == nil)
    }

    @Test mutating func a_failed_challenge_falls_back_to_the_other_type() {
        var machine = machine()
        machine.orderRequest?.fallbackChallengeType = .tls
        #expect(run(&machine, hiding: [.http]).0 == .issued(MockACMEServer.certificate(1)))
        #expect(machine.orderRequest?.challenge == .tls)
        #expect(server.challengeResponses.map(\.clusterLookupKey) == ["tls-alpn-01 a.test"])
        var other = self.machine()
        other.orderRequest?.fallbackChallengeType = .tls
        let reason = "unauthorized: not found there"
        #expect(
            run(&other, hiding: [.http, .tls]).0 == .failed(.init(text: "http-01: \(reason); tls-alpn-01: \(reason)"))
        )
        #expect(server.violations == [])
    }

    @Test mutating func the_challenge_type_that_the_server_offers_is_used() {
        server.challenges = ["http-01"]
        var machine = machine()
        machine.orderRequest?.challenge = .tls
        machine.orderRequest?.fallbackChallengeType = .http
        #expect(run(&machine).0 == .issued(MockACMEServer.certificate(0)))
        #expect(machine.orderRequest?.challenge == .http && server.orders.count == 1)
        var other = self.machine()
        other.orderRequest?.challenge = .tls
        #expect(run(&other).0 == .failed(.init(text: "ACME server offers no tls-alpn-01 for a.test")))
    }

    @Test mutating func a_profile_is_requested_if_the_server_offers_it() {
        var machine = machine()
        machine.orderRequest?.profile = "short"
        #expect(run(&machine).0 == .issued(MockACMEServer.certificate(0)))
        #expect(server.orders.map(\.profile) == ["short"])
        var other = self.machine()
        other.orderRequest?.profile = "long"
        #expect(run(&other).0 == .failed(.init(text: "ACME server has no profile long; available: short")))
    }

    @Test(arguments: ["certificate pending", "another"]) mutating func a_chain_is_chosen(end: String) throws {
        let other = try #require(
            SelfSignedCertificate.makePEM(names: [.host("a.test")], key: key, validity: 1_800_000_000...1_900_000_000)
        )
        var usual = ACMEOrderStateMachine.Response(status: 200, body: MockACMEServer.certificate(0))
        usual.alternateChainURLs = ["https://ca.test/gone", "https://ca.test/other", "https://ca.test/third"]
        server.fixedResponses = [("certificate/0", usual), ("other", .init(status: 200, body: other))]
        var machine = machine()
        machine.orderRequest?.preferredChainRoot = end
        #expect(run(&machine).0 == .issued(end == "another" ? MockACMEServer.certificate(0) : other))
    }

    @Test func alternate_chains_are_read_from_link_headers() {
        let field = #"<https://ca.test/dir>;rel="index", <https://ca.test/c/1>; rel="alternate""#
        #expect(ACMEClient.alternateChainURLs(inLinkHeader: field) == ["https://ca.test/c/1"])
        #expect(
            ACMEClient.alternateChainURLs(inLinkHeader: "<https://ca.test/c/2>;rel=alternate") == [
                "https://ca.test/c/2"
            ]
        )
        #expect(ACMEClient.alternateChainURLs(inLinkHeader: "nothing") == [])
    }

    @Test mutating func a_deleted_account_is_registered_again() {
        server.oneShotResponses = [("new-order", server.rejection("accountDoesNotExist", status: 400))]
        var machine = machine(account: "https://ca.test/account/1")
        #expect(run(&machine).0 == .issued(MockACMEServer.certificate(0)))
        #expect(machine.account.url == "https://ca.test/account/7")
    }

    @Test mutating func a_new_email_address_is_sent_once() {
        server.hasAccount = true
        var machine = machine(account: "https://ca.test/account/7", knownEmail: "old@a.test")
        #expect(run(&machine).0 == .issued(MockACMEServer.certificate(0)))
        #expect(machine.registeredEmail == "ops@a.test")
        #expect(server.contacts == [["mailto:ops@a.test"]])
        // An account that is found by its key keeps the address that it has.
        var found = self.machine()
        #expect(run(&found).0 == .issued(MockACMEServer.certificate(1)))
        #expect(server.contacts.count == 2)
        #expect(server.violations == [])
    }

    @Test mutating func a_rejected_email_address_does_not_block_the_order() {
        server.fixedResponses = [("account/7", server.rejection("invalidContact"))]
        var machine = machine(account: "https://ca.test/account/7", knownEmail: nil)
        #expect(run(&machine).0 == .issued(MockACMEServer.certificate(0)))
        #expect(machine.emailRejectionReason == "invalidContact: so it is" && machine.registeredEmail == nil)
    }

    @Test mutating func replaces_is_sent_and_dropped_if_rejected() {
        var machine = machine(replaces: "abc.def")
        #expect(run(&machine).0 == .issued(MockACMEServer.certificate(0)))
        #expect(server.orders[0].replaces == "abc.def")
        server.oneShotResponses = [("new-order", server.rejection("alreadyReplaced", status: 409))]
        var other = self.machine(replaces: "abc.def")
        #expect(run(&other).0 == .issued(MockACMEServer.certificate(1)))
        #expect(server.orders[1].replaces == nil)
    }

    @Test func a_thumbprint_is_that_of_RFC_7638() throws {
        // The key of RFC 6979, A.2.5, hashed by another program.
        let pem = """
            -----BEGIN PRIVATE KEY-----
            MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgya+p2EW6dRZrXCFX
            Z7HWk05Qw9s26JsSe4piKxIPZyGhRANCAARg/tS6JVqdMclh63TGNW1owEm4kjth
            +mzmaWIuYPKftnkD/hAIuLyZpBrp6VYovGTy8bIMLX6fUXejwpTURiKZ
            -----END PRIVATE KEY-----
            """
        let key = try #require(P256SigningKey(pem: Array(pem.utf8)))
        #expect(ACMEAccountKey(key: key).thumbprint == "DOvxvJiAdIqVWIkFt5hDtCunXLF0BV4-JGv4f-ALSm0")
    }
}

@Suite struct TimestampTests {
    @Test func rfc_3339_dates_are_parsed() {
        #expect(TimestampParser.parseRFC3339("2026-12-22T19:43:03Z") == 1_797_968_583)
        #expect(TimestampParser.parseRFC3339("2026-12-22T21:43:03.25+02:00") == 1_797_968_583)
    }

    @Test(arguments: [
        "", "2026-12-22", "2026-13-22T19:43:03Z", "2026-12-22T25:43:03Z", "2026-12-22T19:43:03", "20261222T194303Z",
    ])
    func invalid_dates_are_rejected(text: String) {
        #expect(TimestampParser.parseRFC3339(text) == nil)
    }

    @Test func a_renewal_window_is_parsed() {
        let text = #"{"suggestedWindow":{"start":"2026-12-22T19:43:03Z","end":"2026-12-22T19:44:03Z"}}"#
        #expect(ACMERenewalWindow(Array(text.utf8))?.window == 1_797_968_583...1_797_968_643)
        #expect(ACMERenewalWindow(Array(text.replacing("44", with: "00").utf8)) == nil)
        #expect(ACMERenewalWindow([]) == nil)
    }
}
