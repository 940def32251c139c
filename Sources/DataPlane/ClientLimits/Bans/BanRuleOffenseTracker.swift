import Base
package import Routing
import Synchronization

/// Why a request filter rejected a request, which determines whether it counts toward a ban.
package enum FilterRejectionCause: Sendable, Equatable {
    /// A login failed; `credential` is a hash of the password or token, if there is one.
    case failedLogin(credential: Int?)
    /// The client did nothing wrong: its token has expired, or it hit a limit that it shares with other clients.
    case blameless
}

/// Tracks the client of an in-flight request, so that a ban rule can count the response as an offense.
package struct BanRuleOffenseTracker: Sendable {
    /// The outcome of the request.
    package struct Outcome {
        var status: Int
        /// Whether the response was generated without contacting a backend.
        var isLocalResponse: Bool
        var error: LocalResponseReason?
        var cause: FilterRejectionCause?

        package init(
            status: Int,
            isLocalResponse: Bool,
            error: LocalResponseReason? = nil,
            cause: FilterRejectionCause? = nil
        ) {
            (self.status, self.isLocalResponse, self.error, self.cause) = (status, isLocalResponse, error, cause)
        }

        /// Whether the response may have been caused by other clients, a backend failure or a link on another site.
        var mayNotBeCausedByClient: Bool {
            guard let error = self.error, self.cause != .blameless else { return self.cause == .blameless }
            // 414 and 431 may not be the client's fault: another site can link to a URL so long that parsing stops
            // before Sec-Fetch-Site, the header that would reveal a cross-site request.
            return error == .targetTooLong || error == .headTooLarge || (502...504).contains(self.status)
        }
    }

    let rule: CompiledBanRule
    private let client: BanSubject
    private var forgeableRequestKind: CSRFProneRequestKind?
    var hitTrapPath = false
    /// Whether an image or cross-site request has an Authorization header, which suggests that no other site forged it.
    var hasAuthorizationHeader = false
    /// The number of configuration rollbacks when the request began, so that a rolled-back rule cannot trigger a ban.
    let configurationRollbacksAtStart: UInt8

    init(rule: CompiledBanRule, client: BanSubject, forgeableRequestKind: CSRFProneRequestKind?) {
        (self.rule, self.client, self.forgeableRequestKind) = (rule, client, forgeableRequestKind)
        self.configurationRollbacksAtStart = rule.banTable.configurationRollbackCount.load(ordering: .relaxed)
    }

    /// The ban target that an offense counts against: the client, or only its image or cross-site requests.
    var subjectToBan: BanSubject { self.forgeableRequestKind?.banSubject(of: self.client) ?? self.client }

    /// The reason shown to operators for a resulting ban.
    var banReason: String {
        self.rule.banReason
            + (self.forgeableRequestKind.map { "; only \($0.displayName) of \(self.client.text)" } ?? "")
    }

    /// Whether a ban applies to the request attribute named by the rule's `key`, or to the client's image or cross-site requests.
    ///
    /// Bans of IP addresses are checked earlier, before any rule.
    package var isBanned: Bool {
        let table = self.rule.banTable
        guard table.hasRecordedBans else { return false }
        if case .key = self.client, table.activeBanOrRateLimit(of: self.client, now: WallClock.unixMilliseconds) != nil
        {
            return true
        }
        return self.forgeableRequestKind != nil
            && table.activeBanOrRateLimit(of: self.subjectToBan, now: WallClock.unixMilliseconds) != nil
    }

    /// Counts an offense if the outcome matches the rule.
    ///
    /// `now` is in Unix milliseconds.
    package func record(_ outcome: Outcome, now: @autoclosure () -> UInt64) {
        guard self.hitTrapPath || self.rule.isOffense(outcome) else { return }
        var offender = self
        // A failed Authorization header counts against the client itself, since another site cannot set that header
        // unless CORS allows it.
        if self.hasAuthorizationHeader, outcome.status == 401 { offender.forgeableRequestKind = nil }
        let credential = self.hitTrapPath ? nil : self.rule.rejectedCredentialHash(in: outcome)
        self.rule.banTable.recordOffense(of: offender, credentialHash: credential, now: now())
    }
}
