/// Obtains and renews a cluster's certificates, with one order at a time for each name, without I/O of its own.
///
/// It takes events and returns effects. Members share records (``SharedRecord``). A hash puts the living members into an order
/// that differs from name to name. The first one claims the job in a record, waits until the others have that record, and orders
/// the certificate. When it is gone, the next one continues its order. A node without a cluster is a cluster of one.
struct CertificateMachine: Sendable {
    /// The time of an event.
    struct Moment: Sendable {
        /// Time since an arbitrary origin; never goes back.
        var monotonic: Duration
        /// Seconds since 1970 by this node's clock, which may be wrong.
        var wall: Int
    }

    /// What the configuration asks for.
    struct Wish: Sendable, Equatable {
        /// The directory of the authority.
        var authority: String
        /// Names that need certificates, in lower case; those that share one have spaces in between.
        var names: [String]
        /// A hash over all that orders depend on at this node, these names included.
        var settings = ""
        /// The address at which the authority may reach the operator.
        var email: String?
        /// The ways to prove names, the preferred one first.
        var challenges: [OrderMachine.Challenge] = [.http]
    }

    enum Event: Sendable {
        /// These records were read from disk.
        case kept([SharedRecord])
        /// The configuration asks for this from now on; nil for no certificates.
        case wanted(Wish?)
        /// These other members are alive and share records; `own` is the name by which they know this node.
        case members([String], own: String)
        /// The cluster's members are known, or nobody answers.
        case joined
        /// Another member has sent the hash over all its records.
        case announced(UInt64, by: String)
        /// The result of ``Effect/pull(from:having:)``; nil when the member did not answer.
        case pulled([SharedRecord]?, from: String)
        /// The time asked for by ``Effect/wake(at:)`` has come.
        case timer
        /// The time by the authority's clock, in seconds since 1970.
        case clock(Int)
        /// A job has reached this state.
        case progress(CertificateJob, Progress)
        case ended(CertificateJob, Outcome)
        /// The authority has given the account another URL, or has another email address.
        case account(SharedAccount, authority: String)
        /// The result of ``Effect/ask(_:_:)``: when to renew, nil if the authority does not say, and when to ask again.
        case advised(CertificateJob, RenewalWindow?, again: Duration)
        /// An operator asks for a new certificate for a name.
        case requested(String)
    }

    /// The state of an order under way.
    struct Progress: Sendable {
        /// The certificate's key in PEM.
        var key: String
        /// The order's URL; nil before it is placed.
        var order: String?
        /// The tokens that the authority will ask for, with the responses.
        var answers: [String: String] = [:]
    }

    /// The result of a job.
    enum Outcome: Sendable {
        case account(SharedAccount)
        case issued(IssuedCertificate)
        /// There is no certificate, or no account.
        case failed(OrderMachine.Failure)
        /// The job was not due after all.
        case dropped
    }

    /// A job that this node is to do now.
    struct Assignment: Sendable {
        var job: CertificateJob
        /// The account; nil when the job is to create it.
        ///
        /// A job for an account that exists tells the authority the email address.
        var account: SharedAccount?
        /// The certificate's key in PEM, if an earlier order is to be continued.
        var key: String?
        /// The URL of that order; nil to place a new one.
        var order: String?
        /// The ways to prove the name, in their order.
        var challenges: [OrderMachine.Challenge] = []
        /// The identifier of the certificate that is to be replaced, if the same account ordered it.
        var replaces: String?
    }

    /// Something that the caller is to do.
    enum Effect: Sendable {
        /// Send the event ``Event/timer`` at this monotonic time, and not at the time of an earlier effect.
        case wake(at: Duration)
        /// Send all members this hash over all records.
        case announce(UInt64)
        /// Ask a member for the records that are not among these.
        case pull(from: String, having: [UInt64])
        /// Write these records to disk, in place of those that are there.
        case keep([SharedRecord])
        /// Do this, and report ``Event/progress(_:_:)`` and ``Event/ended(_:_:)``.
        case begin(Assignment)
        /// The other members have the responses for this job, or have had enough time: the authority may be told to check them.
        case agreed(CertificateJob)
        /// Ask the authority when to renew this certificate, and report ``Event/advised(_:_:again:)``.
        case ask(CertificateJob, IssuedCertificate)
        /// Use these certificates and responses from now on.
        case publish(Published)
        /// This node has the cluster's records.
        case synchronized
        /// The authority's clock differs from this node's by so many seconds.
        case clockDiffers(Int)
    }

    /// What the data plane uses.
    struct Published: Sendable, Equatable {
        /// Certificates by the names that they were ordered for.
        var certificates: [String: IssuedCertificate] = [:]
        /// The responses to the authority's questions, by token.
        var answers: [String: String] = [:]
        /// The thumbprint of the account's key, which the response to any other token ends with; nil without an account.
        var thumbprint: String?
    }

    /// Jobs at a time, on each node.
    static let parallelMax = 8
    /// How long a node that sees no other waits before its first order: nodes that start together find each other in that time.
    static let settling = Duration.seconds(3)
    /// How long a claim waits for members that do not confirm it: one that takes longer is most likely gone.
    static let objecting = Duration.seconds(10)
    /// How long each member in the order has to claim a job before it is the next one's turn.
    static let turn = Duration.seconds(10)
    /// After this long without progress a job counts as abandoned, even if its member is alive.
    static let patience = Duration.seconds(900)
    /// The longest time without a report of a member that waits for something.
    static let reporting = Duration.seconds(300)
    /// How often an order is continued before a new one is placed: some are at work for a day, and others for ever.
    static let failuresPerOrder = 8
    /// So many different settings may fail one after the other before a pause holds for any: the members may all have others.
    static let triedMax = 32
    /// Seconds before the next attempt, at most, when the authority did not refuse anything.
    static let temporaryPauseMax = 3_600
    /// How long the authority is kept waiting for members that do not confirm that they have the responses.
    static let agreeing = Duration.seconds(2)
    /// The shortest time between two messages with the hash.
    static let announcingPause = Duration.milliseconds(50)
    /// Seconds by which the node's clock may differ from the authority's before it is corrected.
    static let clockTolerance = 300

    var own: String
    /// Whether there may be other members.
    let isShared: Bool
    var now = Duration.zero
    /// Seconds since 1970, by the authority's clock once that is known.
    var wall = 0
    var clockOffset = 0
    var store = RecordStore()
    /// The contents of the records.
    var accounts: [String: SharedAccount] = [:]
    var certificates: [CertificateJob: IssuedCertificate] = [:]
    var courses: [CertificateJob: Course] = [:]
    /// When each certificate is renewed where the authority suggests no time.
    var renewals: [CertificateJob: Int] = [:]
    var wish: Wish?
    /// The jobs that are proved below each name, as far as that was worked out.
    var sharers: [String: [CertificateJob]]?
    /// Whether the authority may have another email address than the configuration.
    var isEmailNews = false
    var others: [String] = []
    /// How many living members come before this one in the order for a job, as far as that was worked out.
    var ranks: [CertificateJob: Int] = [:]
    var isJoined = false
    var joinedAt = Duration.zero
    var isSynchronized = false
    var pulling: Set<String> = []
    /// Members that announced new records while they were being asked, so that the answer may lack these.
    var pullingAgain: Set<String> = []
    /// Members that have the current record of a job's state, for jobs that wait until all have it.
    var holders: [CertificateJob: Set<String>] = [:]
    /// Since when a job is due and not claimed.
    var waiting: [CertificateJob: Duration] = [:]
    /// Jobs that this node has claimed and not begun, with the time of the claim.
    var claims: [CertificateJob: Duration] = [:]
    /// Jobs under way, with the settings that they began with.
    var underWay: [CertificateJob: String] = [:]
    /// Jobs whose responses are on their way to the other members, and since when.
    var agreements: [CertificateJob: Duration] = [:]
    /// When the state of a job changed last.
    var changedAt: [CertificateJob: Duration] = [:]
    /// When the authority is to be asked about a certificate.
    var askAt: [CertificateJob: Duration] = [:]
    /// Whether anything that a review depends on has changed since the last one.
    var isUnreviewed = true
    /// When the next review is due if nothing changes before.
    var reviewAt: Duration?
    var isUnannounced = false
    var announcedAt = Duration.seconds(-1)
    var announcedDigest: UInt64?
    var isUnkept = false
    var isUnpublished = true
    var published: Published?
    var nextWake: Duration?
    var effects: [Effect] = []

    /// Processes an event.
    ///
    /// - Returns: The effects, which are to be performed in this order.
    mutating func step(_ moment: Moment, _ event: Event) -> [Effect] {
        advance(to: moment)
        switch event {
        // What these change sets the mark itself, since mostly they change nothing.
        case .announced, .pulled, .timer: break
        default: isUnreviewed = true
        }
        handle(event)
        return finish()
    }

    /// Answers another member's request for records.
    ///
    /// - Returns: The answer, and the effects.
    mutating func answer(
        _ moment: Moment,
        _ question: [UInt8],
        from member: String
    ) -> (answer: [UInt8], effects: [Effect]) {
        advance(to: moment)
        let known = RecordExchange.hashes(of: question)
        note(member, having: known)
        return (JSONText.encode(store.missing(from: known, sizeMax: RecordExchange.sizeMax)), finish())
    }

    private mutating func advance(to moment: Moment) {
        now = max(now, moment.monotonic)
        wall = moment.wall + clockOffset
    }

    private mutating func finish() -> [Effect] {
        nextWake = nil
        reviewWhenDue()
        settleAgreements()
        publish()
        if isUnkept {
            isUnkept = false
            effects.append(.keep(Array(store.records.values)))
        }
        if isUnannounced {
            if now - announcedAt >= Self.announcingPause {
                (isUnannounced, announcedAt, announcedDigest) = (false, now, store.digest)
                effects.append(.announce(store.digest))
            } else {
                wake(at: announcedAt + Self.announcingPause)
            }
        }
        if let nextWake { effects.append(.wake(at: max(nextWake, now + .milliseconds(1)))) }
        defer { effects = [] }
        return effects
    }

    /// Requests a timer event at this time or earlier.
    mutating func wake(at time: Duration) { nextWake = min(nextWake ?? time, time) }

    private mutating func publish() {
        guard isUnpublished else { return }
        isUnpublished = false
        var new = Published()
        for case let answers? in courses.values.lazy.map(\.answers) { new.answers.merge(answers) { first, _ in first } }
        if let wish {
            new.thumbprint = accounts[wish.authority]?.thumbprint
            for name in wish.names {
                new.certificates[name] = certificates[CertificateJob(authority: wish.authority, name: name)]
            }
            let missing = wish.names.filter { new.certificates[$0] == nil }
            if !missing.isEmpty { new.certificates.merge(substitutes(for: missing)) { first, _ in first } }
        }
        guard new != published else { return }
        published = new
        effects.append(.publish(new))
    }

    /// Certificates that serve as long as those for some names are missing: of other authorities, or for other sets of names.
    ///
    /// For each name it is the one that lasts longest.
    private func substitutes(for missing: [String]) -> [String: IssuedCertificate] {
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
