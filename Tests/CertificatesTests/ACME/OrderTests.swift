import Cryptography
import Testing

@testable import Certificates

@Suite struct YAMLKeyOrderTests {
    private let key: SigningKey
    private var authority: MockACMEServer

    init() throws {
        key = try #require(SigningKey.make())
        authority = MockACMEServer(key: key)
    }

    /// Runs a state machine against the mock server and returns its final step and its delays.
    ///
    /// `hidden` lists the challenge types whose validation fails.
    private mutating func run(_ machine: inout ACMEOrderMachine, hiding hidden: [ACMEOrderMachine.ChallengeType] = []) -> (
        ACMEOrderMachine.Step, [Duration]
    ) {
        var waits: [Duration] = []
        var step = machine.resume()
        for _ in 0..<200 {
            switch step {
            case .send(let request): step = machine.received(authority.answer(request))
            case .wait(let time):
                waits.append(time)
                step = machine.resume()
            case .prove(let proofs):
                authority.proofs += proofs.filter { !hidden.contains($0.challenge) }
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
    ) -> ACMEOrderMachine {
        ACMEOrderMachine(
            directory: MockACMEServer.directory,
            account: ACMEAccountKey(key: key, url: account),
            email: "ops@a.test",
            knownEmail: account == nil ? nil : knownEmail,
            goal: .init(names: ["a.test"], request: [1, 2, 3], order: order, replaces: replaces, challenge: .http)
        )
    }

    @Test mutating func a_certificate_is_obtained_with_an_account_made_on_the_way() {
        var machine = machine()
        let (end, _) = run(&machine)
        #expect(end == .issued(MockACMEServer.certificate(0)))
        #expect(machine.account.url == "https://ca.test/account/7")
        #expect(machine.order == "https://ca.test/order/0")
        #expect(authority.orders.count == 1)
        #expect(authority.offences == [])
    }

    @Test mutating func an_account_alone_places_no_order() {
        var machine = ACMEOrderMachine(directory: MockACMEServer.directory, account: ACMEAccountKey(key: key), goal: nil)
        #expect(run(&machine).0 == .registered)
        #expect(authority.hasAccount)
        #expect(authority.orders.isEmpty)
    }

    @Test mutating func an_order_of_before_goes_on() {
        var first = machine()
        var step = first.resume()
        while first.order == nil, case .send(let request) = step { step = first.received(authority.answer(request)) }
        var second = machine(order: first.order, account: first.account.url)
        #expect(run(&second).0 == .issued(MockACMEServer.certificate(0)))
        #expect(authority.orders.count == 1)
        // Resume once more after the order is complete.
        var third = machine(order: first.order, account: first.account.url)
        #expect(run(&third).0 == .issued(MockACMEServer.certificate(0)))
        #expect(authority.orders.count == 1)
        #expect(authority.offences == [])
    }

    @Test mutating func an_order_of_before_that_is_gone_or_failed_is_placed_anew() {
        var gone = machine(order: "https://ca.test/order/9", account: "https://ca.test/account/7")
        #expect(run(&gone).0 == .issued(MockACMEServer.certificate(0)))
        authority.orders[0].isProved = false
        authority.proofs = []
        var failed = machine(order: "https://ca.test/order/0", account: "https://ca.test/account/7")
        #expect(run(&failed).0 == .issued(MockACMEServer.certificate(1)))
        #expect(authority.offences == [])
    }

    @Test mutating func nonces_that_are_refused_are_replaced() {
        for _ in 0..<10 { authority.troubles.append(("new-order", authority.refusal("badNonce"))) }
        var machine = machine()
        let (end, waits) = run(&machine)
        #expect(end == .issued(MockACMEServer.certificate(0)))
        #expect(waits.count == 2)
        #expect(authority.offences == [])
    }

    @Test mutating func an_authority_that_stumbles_is_asked_again() {
        authority.troubles = [
            ("dir", .init(status: 502, body: Array("<html>".utf8))),
            ("new-order", .init(status: 200, body: Array("{".utf8))),
            ("finalize", .init(status: 500)),
            ("certificate", authority.refusal("rateLimited", status: 429, retryAfter: .seconds(3))),
        ]
        var machine = machine()
        let (end, waits) = run(&machine)
        #expect(end == .issued(MockACMEServer.certificate(0)))
        #expect(waits.contains(.seconds(3)))
        #expect(authority.offences == [])
    }

    @Test mutating func one_that_does_not_answer_is_given_up_and_the_order_kept() {
        var machine = machine()
        var step = machine.resume()
        while machine.order == nil, case .send(let request) = step {
            step = machine.received(authority.answer(request))
        }
        var waits = 0
        loop: while true {
            switch step {
            case .wait:
                waits += 1
                step = machine.resume()
            case .send: step = machine.unanswered("connect timeout")
            default: break loop
            }
        }
        #expect(step == .failed(.init(text: "connect timeout", isTemporary: true)))
        #expect(waits == 3)
        #expect(machine.order == "https://ca.test/order/0")
    }

    @Test mutating func a_limit_that_lasts_is_told_and_not_waited_for() {
        let limit = authority.refusal("rateLimited", status: 429, retryAfter: .seconds(7_200))
        authority.troubles = [("new-order", limit)]
        var machine = machine()
        let failure = ACMEOrderMachine.Failure(
            text: "rateLimited: so it is",
            isTemporary: true,
            retryAfter: .seconds(7_200)
        )
        #expect(run(&machine).0 == .failed(failure))
    }

    @Test mutating func what_is_wrong_with_a_proof_is_told() {
        var machine = machine()
        #expect(run(&machine, hiding: [.http]).0 == .failed(.init(text: "unauthorized: not found there")))
        #expect(machine.order == nil)
    }

    @Test mutating func a_name_that_cannot_be_proved_on_one_port_is_proved_on_the_other() {
        var machine = machine()
        machine.goal?.otherChallenge = .tls
        #expect(run(&machine, hiding: [.http]).0 == .issued(MockACMEServer.certificate(1)))
        #expect(machine.goal?.challenge == .tls)
        #expect(authority.proofs.map(\.question) == ["tls-alpn-01 a.test"])
        var other = self.machine()
        other.goal?.otherChallenge = .tls
        let reason = "unauthorized: not found there"
        #expect(
            run(&other, hiding: [.http, .tls]).0 == .failed(.init(text: "http-01: \(reason); tls-alpn-01: \(reason)"))
        )
        #expect(authority.offences == [])
    }

    @Test mutating func a_name_is_proved_in_the_way_that_the_authority_offers() {
        authority.challenges = ["http-01"]
        var machine = machine()
        machine.goal?.challenge = .tls
        machine.goal?.otherChallenge = .http
        #expect(run(&machine).0 == .issued(MockACMEServer.certificate(0)))
        #expect(machine.goal?.challenge == .http && authority.orders.count == 1)
        var other = self.machine()
        other.goal?.challenge = .tls
        #expect(run(&other).0 == .failed(.init(text: "ACME server offers no tls-alpn-01 for a.test")))
    }

    @Test mutating func a_profile_is_ordered_where_the_authority_has_it() {
        var machine = machine()
        machine.goal?.profile = "short"
        #expect(run(&machine).0 == .issued(MockACMEServer.certificate(0)))
        #expect(authority.orders.map(\.profile) == ["short"])
        var other = self.machine()
        other.goal?.profile = "long"
        #expect(run(&other).0 == .failed(.init(text: "ACME server has no profile long; available: short")))
    }

    @Test(arguments: ["certificate pending", "another"]) mutating func a_chain_is_chosen(end: String) throws {
        let other = try #require(
            SelfSignedCertificate.pem(names: [.host("a.test")], key: key, validity: 1_800_000_000...1_900_000_000)
        )
        var usual = ACMEOrderMachine.Response(status: 200, body: MockACMEServer.certificate(0))
        usual.alternates = ["https://ca.test/gone", "https://ca.test/other", "https://ca.test/third"]
        authority.habits = [("certificate/0", usual), ("other", .init(status: 200, body: other))]
        var machine = machine()
        machine.goal?.chain = end
        #expect(run(&machine).0 == .issued(end == "another" ? MockACMEServer.certificate(0) : other))
    }

    @Test func other_chains_are_found_in_link_fields() {
        let field = #"<https://ca.test/dir>;rel="index", <https://ca.test/c/1>; rel="alternate""#
        #expect(ACMEClient.alternates(field) == ["https://ca.test/c/1"])
        #expect(ACMEClient.alternates("<https://ca.test/c/2>;rel=alternate") == ["https://ca.test/c/2"])
        #expect(ACMEClient.alternates("nothing") == [])
    }

    @Test mutating func an_account_that_was_forgotten_is_made_anew() {
        authority.troubles = [("new-order", authority.refusal("accountDoesNotExist", status: 400))]
        var machine = machine(account: "https://ca.test/account/1")
        #expect(run(&machine).0 == .issued(MockACMEServer.certificate(0)))
        #expect(machine.account.url == "https://ca.test/account/7")
    }

    @Test mutating func another_email_address_is_told_once() {
        authority.hasAccount = true
        var machine = machine(account: "https://ca.test/account/7", knownEmail: "old@a.test")
        #expect(run(&machine).0 == .issued(MockACMEServer.certificate(0)))
        #expect(machine.knownEmail == "ops@a.test")
        #expect(authority.contacts == [["mailto:ops@a.test"]])
        // An account that is found by its key keeps the address that it has.
        var found = self.machine()
        #expect(run(&found).0 == .issued(MockACMEServer.certificate(1)))
        #expect(authority.contacts.count == 2)
        #expect(authority.offences == [])
    }

    @Test mutating func an_email_address_that_is_refused_keeps_no_certificate_back() {
        authority.habits = [("account/7", authority.refusal("invalidContact"))]
        var machine = machine(account: "https://ca.test/account/7", knownEmail: nil)
        #expect(run(&machine).0 == .issued(MockACMEServer.certificate(0)))
        #expect(machine.emailProblem == "invalidContact: so it is" && machine.knownEmail == nil)
    }

    @Test mutating func a_replacement_is_told_and_does_without_that_where_it_is_refused() {
        var machine = machine(replaces: "abc.def")
        #expect(run(&machine).0 == .issued(MockACMEServer.certificate(0)))
        #expect(authority.orders[0].replaces == "abc.def")
        authority.troubles = [("new-order", authority.refusal("alreadyReplaced", status: 409))]
        var other = self.machine(replaces: "abc.def")
        #expect(run(&other).0 == .issued(MockACMEServer.certificate(1)))
        #expect(authority.orders[1].replaces == nil)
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
        let key = try #require(SigningKey(pem: Array(pem.utf8)))
        #expect(ACMEAccountKey(key: key).thumbprint == "DOvxvJiAdIqVWIkFt5hDtCunXLF0BV4-JGv4f-ALSm0")
    }
}

@Suite struct TimestampTests {
    @Test func moments_are_read_in_both_forms() {
        #expect(Timestamp.internet("2026-12-22T19:43:03Z") == 1_797_968_583)
        #expect(Timestamp.internet("2026-12-22T21:43:03.25+02:00") == 1_797_968_583)
        #expect(Timestamp.http("Tue, 22 Dec 2026 19:43:03 GMT") == 1_797_968_583)
    }

    @Test(arguments: [
        "", "2026-12-22", "2026-13-22T19:43:03Z", "2026-12-22T25:43:03Z", "2026-12-22T19:43:03", "20261222T194303Z",
    ])
    func other_texts_are_none(text: String) {
        #expect(Timestamp.internet(text) == nil)
        #expect(Timestamp.http(text) == nil)
    }

    @Test func a_window_is_read() {
        let text = #"{"suggestedWindow":{"start":"2026-12-22T19:43:03Z","end":"2026-12-22T19:44:03Z"}}"#
        #expect(RenewalWindow(Array(text.utf8))?.window == 1_797_968_583...1_797_968_643)
        #expect(RenewalWindow(Array(text.replacing("44", with: "00").utf8)) == nil)
        #expect(RenewalWindow([]) == nil)
    }
}
