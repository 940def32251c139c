package import ApusConfiguration
import Base
import Glibc
package import Logging
import NIOConcurrencyHelpers
package import NIOCore
import NIOPosix

/// The cluster transport for certificate records, which it treats as opaque bytes.
package protocol CertificatePeers: Sendable {
    /// Broadcasts the digest of this node's records.
    func announceCertificates(_ digest: UInt64)
    /// Requests records from a member; returns nil if it does not respond.
    func askForCertificates(of name: String, _ question: [UInt8]) async -> [UInt8]?
}

/// Receives the certificate status that affects a node's readiness.
package protocol CertificateReadiness: Sendable {
    /// Called once the node has fetched the cluster's certificates.
    func certificatesKnown()
    /// Reports the names without a certificate (nil if ACME is unused) and the names whose last order failed.
    func certificatesPending(_ names: [String]?, failing: [String])
}

/// Drives ``CertificateMachine``: feeds it events and performs its effects.
///
/// Confined to the cluster's event loop, except for methods documented as thread-safe.
package final class CertificateManager: @unchecked Sendable {
    /// The delay before retrying a failed write to disk.
    private static let writingPause = TimeAmount.seconds(10)

    let eventLoop: any EventLoop
    let logger: Logger
    private let issued: IssuedCertificates
    private let listeners: @Sendable () -> [(name: String, tls: ListenerTLS)]
    private let readiness: any CertificateReadiness
    /// Resolves a name's CNAME target, or returns nil if it has none.
    let alias: @Sendable (String) async -> String?
    private let file: CertificateStateFile
    package let isShared: Bool
    private var machine: CertificateStateMachine
    /// Nil unless private keys are shared with a cluster.
    private var peers: (any CertificatePeers)?
    private var alarm: Scheduled<Void>?
    private let over = NIOLockedValueBox(false)
    private var isOver: Bool { self.over.withLockedValue { $0 } }

    /// The configured ACME server, if any.
    private var access: ACMEServerContext?

    /// Lines of the file that only a later release understands.
    private var otherLines: [[UInt8]] = []
    private var isGuarded = false
    private var unwritten: [SharedRecord]?
    private var isWriting = false
    /// The last write error, kept so that it is logged only once.
    private var writingTrouble: String?
    private var unpublished: CertificateStateMachine.Published?
    private var isPublishing = false
    /// Callers waiting for pending updates to be published.
    private var publishWaiters: [EventLoopPromise<Void>] = []
    /// Orders waiting for their challenge responses to reach all members.
    private var agreements: [CertificateJob: EventLoopPromise<Void>] = [:]
    private var tasks: [CertificateJob: Task<Void, Never>] = [:]

    /// Creates a manager without starting it.
    ///
    /// `isShared` says whether private keys may be shared with a cluster. `listeners` returns the TLS listeners,
    /// including those about to open. `alias` resolves a CNAME.
    package init(
        name: String,
        isShared: Bool,
        folder: String,
        issued: IssuedCertificates,
        listeners: @escaping @Sendable () -> [(name: String, tls: ListenerTLS)],
        readiness: any CertificateReadiness,
        alias: @escaping @Sendable (String) async -> String?,
        eventLoop: any EventLoop,
        logger: Logger
    ) {
        self.isShared = isShared
        self.machine = CertificateStateMachine(own: name, isShared: isShared)
        self.file = CertificateStateFile(in: folder, nodeName: name)
        self.issued = issued
        self.listeners = listeners
        self.readiness = readiness
        self.alias = alias
        self.eventLoop = eventLoop
        self.logger = logger
    }

    // MARK: Events

    /// The current monotonic and wall clock time.
    private var moment: CertificateStateMachine.EventTime {
        .init(
            monotonic: .nanoseconds(Int64(clamping: NIODeadline.now().uptimeNanoseconds)),
            wall: time(nil)
        )
    }

    /// Sends an event to the state machine; thread-safe.
    func report(_ event: CertificateStateMachine.Event) {
        self.eventLoop.execute { self.feed(event) }
    }

    /// Called once the node has joined the cluster or found no other member.
    package func joined() { self.report(.joined) }

    /// Sets the other live members that share certificates; `own` is this node's name in the cluster.
    package func membersChanged(_ members: [String], own: String) { self.report(.members(members, own: own)) }

    /// Handles the record digest announced by another member.
    package func announced(_ digest: UInt64, by member: String) { self.report(.announced(digest, by: member)) }

    /// Forces renewal of a name's certificate at an operator's request.
    ///
    /// - Returns: Whether the name is managed by ACME.
    package func renew(_ name: String) async -> Bool {
        let known = await self.statuses().map(\.name)
        guard known.contains(where: { $0 == name || CertificateJob.names(of: $0).contains(name) }) else { return false }
        self.report(.requested(name))
        return true
    }

    private func feed(_ event: CertificateStateMachine.Event) {
        guard !self.isOver else { return }
        self.perform(self.machine.step(self.moment, event))
    }

    /// Responds to another member's request for records; must run on the event loop.
    package func answer(_ question: [UInt8], of member: String) -> [UInt8] {
        let (answer, effects) = self.machine.answer(self.moment, question, from: member)
        // Defer the effects to avoid reentering the cluster code that made this call.
        self.eventLoop.execute { self.perform(effects) }
        return answer
    }

    /// Enables sharing with the cluster if private keys are safe in transit; call this before the cluster starts.
    package func share(with peers: any CertificatePeers) {
        guard self.isShared else { return }
        self.eventLoop.execute { self.peers = peers }
    }

    /// Loads the stored certificates and returns once the listeners use them.
    package func restore(_ section: ACMESettings?) async {
        let file = self.file
        let found = (try? await NIOThreadPool.singleton.runIfActive { file.read() }) ?? CertificateStateFile.LoadResult()
        if let trouble = found.trouble {
            self.logger.error("cannot load stored certificates", metadata: ["reason": "\(trouble)"])
        }
        self.eventLoop.execute {
            self.otherLines = found.text.otherLines
            self.isGuarded = found.isGuarded
            self.feed(.kept(found.text.records))
        }
        await self.want(section)
        if !self.isShared { self.joined() }
        try? await self.eventLoop.flatSubmit { self.whenPublished() }.get()
    }

    /// Applies the configuration in force, and the names that its listeners need certificates for.
    package func want(_ section: ACMESettings?) async {
        await self.updateListeners()
        let names = Set(self.listeners().flatMap(\.tls.automaticNames)).sorted()
        let present = (try? await self.eventLoop.submit { self.access }.get()) ?? nil
        var access: ACMEServerContext?
        if let section {
            access = await ACMEServerContext.find(section, after: present, on: self.eventLoop) ?? present
        }
        if let trouble = access?.trouble, trouble != present?.trouble {
            self.logger.error("cannot order certificates", metadata: ["reason": "\(trouble)"])
        }
        try? await self.eventLoop.submit { [access] in
            self.access = access
            // Restart running orders so that they use the new settings.
            if access?.settings.mark != present?.settings.mark { for task in self.tasks.values { task.cancel() } }
            let wish = access.map { access in
                CertificateStateMachine.DesiredState(
                    authority: access.settings.section.authority.url,
                    names: names,
                    settings: access.settings.mark(for: names),
                    email: access.settings.section.email,
                    challenges: ACMEOrderMachine.ChallengeType.ways(of: access.settings.section)
                )
            }
            if wish != self.machine.wished { self.feed(.wanted(wish)) }
            self.readiness.certificatesPending(self.machine.pendingNames, failing: self.machine.failingNames)
        }.get()
    }

    /// Returns the status of every managed name; thread-safe.
    package func statuses() async -> [CertificateStatus] {
        (try? await self.eventLoop.submit { self.machine.statuses }.get()) ?? []
    }

    /// Cancels all orders, which another member then resumes.
    package func end() async {
        try? await self.eventLoop.flatSubmit {
            self.over.withLockedValue { $0 = true }
            self.alarm?.cancel()
            for task in self.tasks.values { task.cancel() }
            for promise in self.agreements.values { promise.succeed() }
            self.agreements = [:]
            return self.whenPublished()
        }.get()
    }

    // MARK: Effects

    private func perform(_ effects: [CertificateStateMachine.Effect]) {
        var agreed: [CertificateJob] = []
        for effect in effects where !self.isOver {
            switch effect {
            case .wake(let time): self.wake(at: time)
            case .announce(let digest): self.peers?.announceCertificates(digest)
            case .pull(let member, let hashes): self.pull(from: member, hashes)
            case .keep(let records): self.keep(records)
            case .begin(let assignment): self.begin(assignment)
            case .agreed(let job): agreed.append(job)
            case .ask(let job, let certificate): self.ask(about: certificate, job)
            case .publish(let published): self.publish(published)
            case .synchronized: self.readiness.certificatesKnown()
            case .clockDiffers(let seconds):
                self.logger.warning(
                    "clock skew detected; using the ACME server's time for certificates",
                    metadata: ["seconds": "\(seconds)"]
                )
            }
        }
        // This node must serve the challenge responses too before validation starts.
        for job in agreed {
            self.whenPublished().whenComplete { _ in self.agreements.removeValue(forKey: job)?.succeed() }
        }
    }

    private func wake(at time: Duration) {
        self.alarm?.cancel()
        let deadline = NIODeadline.uptimeNanoseconds(0) + TimeAmount(time)
        self.alarm = self.eventLoop.scheduleTask(deadline: deadline) { self.feed(.timer) }
    }

    private func pull(from member: String, _ hashes: [UInt64]) {
        guard let peers = self.peers else { return self.report(.pulled(nil, from: member)) }
        Task {
            let answer = await peers.askForCertificates(of: member, RecordExchange.question(having: hashes))
            self.report(.pulled(answer.flatMap { RecordExchange.records(of: $0) }, from: member))
        }
    }

    private func keep(_ records: [SharedRecord]) {
        self.unwritten = records
        guard !self.isWriting, !self.isGuarded else { return }
        self.isWriting = true
        self.unwritten = nil
        let (file, text) = (self.file, CertificateFileContents(records: records, otherLines: self.otherLines))
        NIOThreadPool.singleton.runIfActive(eventLoop: self.eventLoop) { file.write(text) }.whenComplete { result in
            self.isWriting = false
            guard case .success(let trouble?) = result else {
                self.writingTrouble = nil
                if let records = self.unwritten { self.keep(records) }
                return
            }
            if trouble != self.writingTrouble {
                self.logger.error("cannot save certificates to disk", metadata: ["reason": "\(trouble)"])
            }
            self.writingTrouble = trouble
            // Retry, since disk space may become available.
            self.unwritten = self.unwritten ?? records
            self.eventLoop.assumeIsolated().scheduleTask(in: Self.writingPause) {
                if let records = self.unwritten, !self.isOver { self.keep(records) }
            }
        }
    }

    private func publish(_ published: CertificateStateMachine.Published) {
        self.unpublished = published
        guard !self.isPublishing else { return }
        self.isPublishing = true
        Task {
            while let next = await self.takeUnpublished() { await self.use(next) }
        }
    }

    /// Installs new certificates and challenge responses without affecting open connections.
    private func use(_ published: CertificateStateMachine.Published) async {
        let (issued, logger) = (self.issued, self.logger)
        // Parsing and matching many keys is too slow for the event loop.
        _ = try? await NIOThreadPool.singleton.runIfActive {
            for name in issued.replace(published) {
                logger.error("cannot load an issued certificate", metadata: ["name": "\(name)"])
            }
        }
        await self.updateListeners()
    }

    /// Reloads listeners with outdated certificates, including those that a reload created during an update.
    private func updateListeners() async {
        let (behind, logger) = (self.listeners().filter(\.tls.isBehind), self.logger)
        guard !behind.isEmpty else { return }
        _ = try? await NIOThreadPool.singleton.runIfActive {
            for (name, tls) in behind {
                do {
                    try tls.load()
                } catch {
                    tls.passOver()
                    let metadata: Logger.Metadata = ["listener": "\(name)", "reason": "\(error)"]
                    logger.error("cannot load new certificates; keeping the previous ones", metadata: metadata)
                }
            }
        }
    }

    /// Returns the next update to publish, or nil if there is none.
    private func takeUnpublished() async -> CertificateStateMachine.Published? {
        let next = try? await self.eventLoop.submit { () -> CertificateStateMachine.Published? in
            let next = self.unpublished
            self.unpublished = nil
            guard next == nil else { return next }
            self.isPublishing = false
            let waiters = self.publishWaiters
            self.publishWaiters = []
            for waiter in waiters { waiter.succeed() }
            return nil
        }.get()
        return next ?? nil
    }

    private func whenPublished() -> EventLoopFuture<Void> {
        guard self.isPublishing else { return self.eventLoop.makeSucceededVoidFuture() }
        let promise = self.eventLoop.makePromise(of: Void.self)
        self.publishWaiters.append(promise)
        return promise.futureResult
    }

    // MARK: Orders

    private func begin(_ assignment: CertificateStateMachine.Assignment) {
        let job = assignment.job
        guard let access = self.access else { return self.report(.ended(job, .dropped)) }
        let client: HTTPClient
        switch access.client {
        case .success(let made): client = made
        case .failure(let failure): return self.report(.ended(job, .failed(failure)))
        }
        let order = CertificateOrder(
            assignment: assignment,
            section: access.settings.section,
            client: client,
            keeper: self
        )
        self.tasks[job] = Task {
            let outcome = await order.run()
            // The event loop may already have shut down.
            guard !self.isOver else { return }
            order.log(outcome)
            self.eventLoop.execute {
                self.tasks[job] = nil
                self.agreements[job] = nil
                self.feed(.ended(job, outcome))
            }
        }
    }

    /// Sends challenge responses to all members and returns once they have them.
    func agree(on progress: CertificateStateMachine.Progress, of job: CertificateJob) async {
        try? await self.eventLoop.flatSubmit { () -> EventLoopFuture<Void> in
            guard !self.isOver else { return self.eventLoop.makeSucceededVoidFuture() }
            let promise = self.eventLoop.makePromise(of: Void.self)
            self.agreements[job] = promise
            self.feed(.progress(job, progress))
            return promise.futureResult
        }.get()
    }

    /// Whether a job is due according to the ACME server's clock.
    func isDue(_ job: CertificateJob, at time: Int?) async -> Bool {
        let isDue = try? await self.eventLoop.submit {
            if let time { self.feed(.clock(time)) }
            return self.machine.isDue(job)
        }.get()
        return isDue ?? false
    }

    private func ask(about certificate: IssuedCertificate, _ job: CertificateJob) {
        guard case .success(let client)? = self.access?.client else { return }
        Task {
            let inquiry = ACMEClient(client: client)
            let (window, time, pause) = await inquiry.renewalWindow(of: certificate, directory: job.authority)
            if let time { self.report(.clock(time)) }
            self.report(.advised(job, window, again: pause))
        }
    }
}
