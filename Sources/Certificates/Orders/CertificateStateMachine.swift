/// A sans-I/O state machine that obtains and renews a cluster's certificates, with one order at a time per name.
///
/// It takes events and returns effects. Members replicate state as ``SharedRecord``s. For each name, a hash ranks the
/// live members. The first claims the job in a record, waits until the others have that record, and places the order.
/// If it fails, the next member resumes the order. A standalone node is a cluster of one.
struct CertificateStateMachine: Sendable {
    /// The time of an event.
    struct EventTime: Sendable {
        /// Time since an arbitrary origin; never goes back.
        var monotonic: Duration
        /// Seconds since 1970 by this node's clock, which may be wrong.
        var wallClockSeconds: Int
    }

    /// The certificates that the configuration requires.
    struct DesiredState: Sendable, Equatable {
        /// The ACME directory URL.
        var authority: String
        /// The lowercase names that need certificates.
        ///
        /// Names that share a certificate are joined with spaces.
        var names: [String]
        /// A hash of all local settings that affect orders, including the names.
        var settings = ""
        /// The operator's contact address for the CA.
        var email: String?
        /// The allowed challenge types in order of preference.
        var challenges: [ACMEOrderMachine.ChallengeType] = [.http]
    }

    enum Event: Sendable {
        /// These records were read from disk.
        case restored([SharedRecord])
        /// The configuration changed; nil disables ACME.
        case configured(DesiredState?)
        /// These other members are alive and share records; `own` is the name by which they know this node.
        case members([String], own: String)
        /// The node has joined the cluster or found no other member.
        case joined
        /// Another member announced the digest of its records.
        case announced(UInt64, by: String)
        /// The result of ``Effect/pull(from:having:)``, or nil if the member did not respond.
        case pulled([SharedRecord]?, from: String)
        /// The timer set by ``Effect/wake(at:)`` fired.
        case timer
        /// The ACME server's time in Unix seconds.
        case clock(Int)
        /// A running certificate order reported progress.
        case progress(CertificateJob, Progress)
        case ended(CertificateJob, Outcome)
        /// The account's URL or registered email address changed.
        case account(SharedAccount, authority: String)
        /// The result of ``Effect/fetchRenewalInfo(_:_:)``: the renewal window, if any, and when to poll again.
        case renewalInfoReceived(CertificateJob, RenewalWindow?, again: Duration)
        /// An operator asks for a new certificate for a name.
        case renewalRequested(String)
    }

    /// The state of a running order.
    struct Progress: Sendable {
        /// The certificate's key in PEM.
        var key: String
        /// The order's URL; nil before it is placed.
        var order: String?
        /// The key authorizations by challenge token.
        var keyAuthorizations: [String: String] = [:]
    }

    /// The result of a job.
    enum Outcome: Sendable {
        case account(SharedAccount)
        case issued(IssuedCertificate)
        /// The order or account registration failed.
        case failed(ACMEOrderMachine.Failure)
        /// The job ended without counting as a failure, because it was cancelled or turned out not to be due.
        case dropped
    }

    /// A job for this node to run now.
    struct Assignment: Sendable {
        var job: CertificateJob
        /// The account, or nil if the job creates it.
        ///
        /// An account job with an existing account updates its email address.
        var account: SharedAccount?
        /// The certificate's key in PEM, if an earlier order is to be continued.
        var key: String?
        /// The URL of the ACME order to resume, or nil to place a new one.
        var order: String?
        /// The challenge types in order of preference.
        var challenges: [ACMEOrderMachine.ChallengeType] = []
        /// The identifier of the certificate that is to be replaced, if the same account ordered it.
        var replaces: String?
    }

    /// An action for the caller to perform.
    enum Effect: Sendable {
        /// Send ``Event/timer`` at this monotonic time, replacing any earlier timer.
        case wake(at: Duration)
        /// Broadcast this digest of all records.
        case announce(UInt64)
        /// Request the records whose hashes are not listed from a member.
        case pull(from: String, having: [UInt64])
        /// Replace the records on disk with these.
        case persist([SharedRecord])
        /// Run this job, and report ``Event/progress(_:_:)`` and ``Event/ended(_:_:)``.
        case begin(Assignment)
        /// Validation may start: the other members have this job's challenge responses, or the wait timed out.
        case replicated(CertificateJob)
        /// Fetch this certificate's renewal information, and report ``Event/renewalInfoReceived(_:_:again:)``.
        case fetchRenewalInfo(CertificateJob, IssuedCertificate)
        /// Install these certificates and challenge responses.
        case publish(Published)
        /// This node has finished its initial sync of the cluster's certificate records.
        case synchronized
        /// The ACME server's clock differs from the local one by this many seconds.
        case clockSkew(Int)
    }

    /// The certificates and challenge responses that listeners serve.
    struct Published: Sendable, Equatable {
        /// Certificates by the names that they were ordered for.
        var certificates: [String: IssuedCertificate] = [:]
        /// The key authorizations by challenge token.
        var keyAuthorizations: [String: String] = [:]
        /// The account key's thumbprint, used to respond to unknown tokens; nil without an account.
        var thumbprint: String?
    }

    /// The maximum number of concurrent jobs per node.
    static let maxConcurrentJobs = 8
    /// How long a lone node waits before its first order, so that nodes starting together can find each other.
    static let startupDelay = Duration.seconds(3)
    /// How long to wait for members to acknowledge a claim on a certificate job.
    ///
    /// Slower members are most likely down.
    static let claimTimeout = Duration.seconds(10)
    /// How long each member has to claim a job before the next in rank may.
    static let claimDelayPerRank = Duration.seconds(10)
    /// After this long without progress a job counts as abandoned, even if its member is alive.
    static let stalledJobTimeout = Duration.seconds(900)
    /// The longest interval between progress reports of a waiting job.
    static let progressInterval = Duration.seconds(300)
    /// The number of failed attempts after which an order is replaced.
    ///
    /// Some orders take a day, and some never finish.
    static let maxFailuresPerOrder = 8
    /// The number of distinct ACME settings that may fail before the backoff also applies to untried ones.
    ///
    /// Each member may have different settings.
    static let maxFailedSettingsHashes = 32
    /// The maximum backoff in seconds after a temporary failure.
    static let maxTemporaryBackoff = 3_600
    /// How long validation is delayed for members that do not acknowledge the challenge responses.
    static let replicationTimeout = Duration.seconds(2)
    /// The minimum interval between digest announcements.
    static let digestBroadcastInterval = Duration.milliseconds(50)
    /// The clock skew, in seconds, above which the ACME server's time is used.
    static let maxClockSkewSeconds = 300

    var localMemberName: String
    /// Whether certificates are shared with a cluster, so other members may exist.
    let isSharedWithCluster: Bool
    var now = Duration.zero
    /// Unix seconds, corrected to the ACME server's clock once that is known.
    var wallClockSeconds = 0
    var clockOffset = 0
    var store = CertificateRecordStore()
    /// The decoded account records, by ACME directory URL.
    var accounts: [String: SharedAccount] = [:]
    var certificates: [CertificateJob: IssuedCertificate] = [:]
    var orderStates: [CertificateJob: ACMEOrderState] = [:]
    /// Each certificate's default renewal time, used if the CA suggests none.
    var defaultRenewalTimes: [CertificateJob: Int] = [:]
    var desired: DesiredState?
    /// A cache of the jobs that use each domain's DNS-01 record.
    var jobsByDomain: [String: [CertificateJob]]?
    /// Whether the registered email address may differ from the configured one.
    var needsContactUpdate = false
    var otherMembers: [String] = []
    /// This node's cached position in the order in which members may claim each certificate job.
    var claimRankByJob: [CertificateJob: Int] = [:]
    var isJoined = false
    var joinedAt = Duration.zero
    var isSynchronized = false
    var pullsInProgress: Set<String> = []
    /// Members that announced new records during a pull, and so must be pulled again.
    var membersToPullAgain: Set<String> = []
    /// The members that have acknowledged each job's current record, for jobs that are waiting for replication.
    var acknowledgingMembers: [CertificateJob: Set<String>] = [:]
    /// When each unclaimed job became due.
    var dueSinceByJob: [CertificateJob: Duration] = [:]
    /// Jobs that this node has claimed and not begun, with the time of the claim.
    var claimTimeByJob: [CertificateJob: Duration] = [:]
    /// The running jobs and the settings hash that each started with.
    var runningJobs: [CertificateJob: String] = [:]
    /// When each job started replicating its challenge responses.
    var pendingReplications: [CertificateJob: Duration] = [:]
    /// When the state of a job changed last.
    var lastChangeByJob: [CertificateJob: Duration] = [:]
    /// When to poll each certificate's renewal information next.
    var renewalInfoDueAt: [CertificateJob: Duration] = [:]
    /// Whether anything that affects certificate job scheduling has changed since the scheduler last ran.
    var needsScheduling = true
    /// The time of the next job scheduler run, unless a state change triggers one sooner.
    var nextSchedulingAt: Duration?
    var needsDigestBroadcast = false
    var lastDigestBroadcastAt = Duration.seconds(-1)
    var announcedDigest: UInt64?
    var needsSaving = false
    var needsPublishing = true
    var published: Published?
    var nextTimerAt: Duration?
    var effects: [Effect] = []

    /// Processes an event.
    ///
    /// - Returns: The effects, which are to be performed in this order.
    mutating func step(_ moment: EventTime, _ event: Event) -> [Effect] {
        advance(to: moment)
        switch event {
        // These events rarely change anything, so their handlers set `needsScheduling` themselves.
        case .announced, .pulled, .timer: break
        default: needsScheduling = true
        }
        handle(event)
        return finish()
    }

    /// Handles another member's request for records.
    ///
    /// - Returns: The encoded response and the effects.
    mutating func respond(
        _ moment: EventTime,
        _ query: [UInt8],
        from member: String
    ) -> (answer: [UInt8], effects: [Effect]) {
        advance(to: moment)
        let known = CertificateSyncCodec.decodeRequest(of: query)
        recordAcknowledgment(member, having: known)
        return (
            CanonicalJSON.encode(store.missingRecords(from: known, maxSize: CertificateSyncCodec.maxSize)), finish()
        )
    }

    private mutating func advance(to moment: EventTime) {
        now = max(now, moment.monotonic)
        wallClockSeconds = moment.wallClockSeconds + clockOffset
    }

    private mutating func finish() -> [Effect] {
        nextTimerAt = nil
        scheduleJobsIfNeeded()
        completeReplications()
        publish()
        if needsSaving {
            needsSaving = false
            effects.append(.persist(Array(store.records.values)))
        }
        if needsDigestBroadcast {
            if now - lastDigestBroadcastAt >= Self.digestBroadcastInterval {
                (needsDigestBroadcast, lastDigestBroadcastAt, announcedDigest) = (false, now, store.digest)
                effects.append(.announce(store.digest))
            } else {
                wake(at: lastDigestBroadcastAt + Self.digestBroadcastInterval)
            }
        }
        if let nextTimerAt { effects.append(.wake(at: max(nextTimerAt, now + .milliseconds(1)))) }
        defer { effects = [] }
        return effects
    }

    /// Requests a timer event at this time or earlier.
    mutating func wake(at time: Duration) { nextTimerAt = min(nextTimerAt ?? time, time) }

    private mutating func publish() {
        guard needsPublishing else { return }
        needsPublishing = false
        var new = Published()
        for case let keyAuthorizations? in orderStates.values.lazy.map(\.keyAuthorizations) {
            new.keyAuthorizations.merge(keyAuthorizations) { first, _ in first }
        }
        if let desired {
            new.thumbprint = accounts[desired.authority]?.thumbprint
            for name in desired.names {
                new.certificates[name] = certificates[CertificateJob(authority: desired.authority, name: name)]
            }
            let missing = desired.names.filter { new.certificates[$0] == nil }
            if !missing.isEmpty { new.certificates.merge(fallbackCertificates(for: missing)) { first, _ in first } }
        }
        guard new != published else { return }
        published = new
        effects.append(.publish(new))
    }

    /// Returns fallbacks for missing certificates, from other CAs or with other sets of names.
    ///
    /// Each name gets the certificate that expires last.
    private func fallbackCertificates(for missing: [String]) -> [String: IssuedCertificate] {
        var best: [String: IssuedCertificate] = [:]
        for certificate in certificates.values {
            for name in CertificateJob.names(of: certificate.name) {
                if certificate.notAfter > best[name]?.notAfter ?? .min { best[name] = certificate }
            }
        }
        let found = missing.flatMap { CertificateJob.names(of: $0) }.compactMap { best[$0] }
        return Dictionary(found.map { ($0.name, $0) }) { first, _ in first }
    }
}
