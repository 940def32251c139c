package import ApusConfiguration
import Base
import Cryptography
import Logging

/// Orders one certificate, or makes the account: lets ``OrderMachine`` talk with the authority.
package struct CertificateOrder: Sendable {
    /// The time that the authority has for an order; the proof's own time does not count.
    private static let patience = Duration.seconds(600)
    /// Bytes of the file of an account's key, at most.
    private static let keySizeMax = 64 << 10

    let assignment: CertificateMachine.Assignment
    let section: Certificates
    let client: HTTPClient
    let keeper: CertificateKeeper

    private var job: CertificateJob { self.assignment.job }

    /// Orders until there is a certificate, or there can be none for now.
    func run() async -> CertificateMachine.Outcome {
        do throws(OrderMachine.Failure) {
            let known = self.job.isAccount ? self.assignment.account?.key ?? self.assignment.key : self.assignment.key
            let key = known.flatMap { SigningKey(pem: Array($0.utf8)) } ?? SigningKey.make()
            guard let key else {
                throw OrderMachine.Failure(text: "the system has no random numbers", isTemporary: true)
            }
            var machine = try self.machine(key)
            var proofs: [OrderMachine.Proof] = []
            let result: Result<CertificateMachine.Outcome, OrderMachine.Failure>
            do throws(OrderMachine.Failure) {
                result = .success(try await self.talk(&machine, key, &proofs))
            } catch {
                result = .failure(error)
            }
            if let problem = machine.emailProblem {
                let metadata: Logger.Metadata = ["authority": "\(self.job.authority)", "reason": "\(problem)"]
                self.keeper.logger.warning("the authority does not take the email address", metadata: metadata)
            }
            if let dns = self.section.dns {
                let (records, shown) = (TextRecords(dns: dns, alias: self.keeper.alias), proofs)
                // In a task of its own, since this one may be cancelled.
                await Task { await records.cleanUp(shown) }.value
            }
            return try result.get()
        } catch {
            // The node ends, or the settings have changed, so that what failed may do no more.
            return Task.isCancelled ? .dropped : .failed(error)
        }
    }

    private func machine(_ key: SigningKey) throws(OrderMachine.Failure) -> OrderMachine {
        let account = self.assignment.account
        guard let accountKey = self.job.isAccount ? key : account.flatMap({ SigningKey(pem: Array($0.key.utf8)) })
        else {
            throw OrderMachine.Failure(text: "the account's key cannot be used")
        }
        var goal: OrderMachine.Goal?
        if !self.job.isAccount {
            guard let request = CertificateRequest.der(names: self.job.names.map { .init(text: $0) }, key: key) else {
                throw OrderMachine.Failure(text: "no request can be made for this name")
            }
            goal = OrderMachine.Goal(
                names: self.job.names,
                request: request,
                order: self.assignment.order,
                replaces: self.assignment.replaces,
                challenge: self.assignment.challenges.first ?? .http,
                otherChallenge: self.assignment.challenges.dropFirst().first,
                profile: self.section.profile,
                chain: self.section.chain
            )
        }
        return OrderMachine(
            directory: self.job.authority,
            account: AccountKey(key: accountKey, url: account?.url),
            email: self.section.email,
            knownEmail: account?.email,
            binding: try self.section.account.map { account throws(OrderMachine.Failure) in try Self.binding(account) },
            goal: goal
        )
    }

    private static func binding(_ account: Certificates.Account) throws(OrderMachine.Failure) -> AccountKey.Binding {
        guard let bytes = try? NamedFile(path: account.keyFile, sizeMax: self.keySizeMax).bytes,
            let binding = AccountKey.Binding(keyID: account.keyID, text: bytes)
        else { throw OrderMachine.Failure(text: "\(account.keyFile) has no key in base64") }
        return binding
    }

    /// What is wrong with the file of an account's key.
    package static func problems(ofKey path: String) -> [FileProblem] {
        do throws(FileFailure) {
            let bytes = try NamedFile(path: path, sizeMax: keySizeMax).bytes
            return AccountKey.Binding(keyID: "", text: bytes) == nil
                ? [FileProblem("\(path): has no key in base64")] : []
        } catch {
            return [FileProblem("\(path): cannot be read: \(error.text)")]
        }
    }

    private func talk(
        _ machine: inout OrderMachine,
        _ key: SigningKey,
        _ shown: inout [OrderMachine.Proof]
    ) async throws(OrderMachine.Failure) -> CertificateMachine.Outcome {
        let authority = AuthorityClient(client: self.client)
        var end = ContinuousClock.now + Self.patience
        var progress = CertificateMachine.Progress(key: String(decoding: key.pem, as: UTF8.self), order: machine.order)
        // A member that goes on with this order has the same key, and so the same account and the same certificate.
        self.keeper.report(.progress(self.job, progress))
        var (isAtWork, account) = (false, self.assignment.account)
        var step = machine.resume()
        while ContinuousClock.now < end, !Task.isCancelled {
            switch step {
            case .send(let request):
                do throws(HTTPClient.Failure) {
                    let (answer, time) = try await authority.send(request)
                    // By a wrong clock this node may have taken a job for due that is not.
                    let isDue = await self.keeper.isDue(self.job, at: time)
                    if !isAtWork, !isDue, !self.tellsEmail { return .dropped }
                    isAtWork = true
                    step = machine.received(answer)
                    self.share(machine, &account)
                } catch {
                    step = machine.unanswered(error.text)
                }
                if machine.order != progress.order {
                    progress.order = machine.order
                    self.keeper.report(.progress(self.job, progress))
                }
            case .wait(let time):
                try? await Task.sleep(for: time)
                step = machine.resume()
            case .prove(let proofs):
                shown += proofs
                try await self.present(proofs, &progress)
                end = ContinuousClock.now + Self.patience
                step = machine.resume()
            case .registered:
                return .account(
                    SharedAccount(key: progress.key, url: machine.account.url ?? "", email: machine.knownEmail)
                )
            case .issued(let chain): return self.issued(chain, key, by: machine)
            case .failed(let failure): throw failure
            }
        }
        let remark = machine.remark.map { "; its last words: \($0)" } ?? ""
        throw OrderMachine.Failure(text: "the authority takes longer than \(Self.patience)\(remark)", isTemporary: true)
    }

    /// Whether the account exists, and the authority is to be told another email address.
    private var tellsEmail: Bool { self.job.isAccount && self.assignment.account != nil }

    /// Tells the other members what has changed about the account.
    private func share(_ machine: OrderMachine, _ account: inout SharedAccount?) {
        guard let before = account, let url = machine.account.url else { return }
        let now = SharedAccount(key: before.key, url: url, email: machine.knownEmail)
        guard now != before else { return }
        account = now
        self.keeper.report(.account(now, authority: self.job.authority))
    }

    /// Puts the proofs where the authority looks for them.
    private func present(
        _ proofs: [OrderMachine.Proof],
        _ progress: inout CertificateMachine.Progress
    ) async throws(OrderMachine.Failure) {
        if let dns = self.section.dns {
            try await TextRecords(dns: dns, alias: self.keeper.alias).present(proofs)
            for part in dns.wait.parts(of: CertificateMachine.reporting) where !Task.isCancelled {
                try? await Task.sleep(for: part)
                // Other members would take the order over otherwise.
                self.keeper.report(.progress(self.job, progress))
            }
            return
        }
        progress.answers = Dictionary(proofs.map { ($0.question, $0.authorization) }) { first, _ in first }
        await self.keeper.agree(on: progress, of: self.job)
    }

    private func issued(_ pem: [UInt8], _ key: SigningKey, by machine: OrderMachine) -> CertificateMachine.Outcome {
        let account = machine.account.url ?? ""
        if let chain = self.section.chain, CertificateFacts.chainEnd(of: pem) != chain {
            self.keeper.logger.warning(
                "the authority has no such chain; going on with its usual one",
                metadata: ["name": "\(self.job.name)", "chain": "\(chain)"]
            )
        }
        guard
            var certificate = IssuedCertificate(name: self.job.name, chain: pem, key: key, account: account)
        else {
            return .failed(OrderMachine.Failure(text: "what the authority has issued is no certificate for this name"))
        }
        certificate.proof = machine.goal?.challenge.rawValue
        return .issued(certificate)
    }

    func log(_ outcome: CertificateMachine.Outcome) {
        let logger = self.keeper.logger
        var metadata: Logger.Metadata = self.job.isAccount ? [:] : ["name": "\(self.job.name)"]
        metadata["authority"] = "\(self.job.authority)"
        switch outcome {
        case .account(let account) where self.tellsEmail:
            guard account.email == self.section.email else { break }
            logger.notice("the authority has the new email address", metadata: metadata)
        case .account: logger.notice("an account was made at the authority", metadata: metadata)
        case .issued(let certificate):
            metadata["issuer"] = "\(certificate.issuer)"
            logger.notice("a certificate was issued", metadata: metadata)
        case .failed(let failure):
            metadata["reason"] = "\(failure.text)"
            logger.error(
                self.job.isAccount ? "no account can be made at the authority" : "no certificate was issued",
                metadata: metadata
            )
        case .dropped: break
        }
    }
}

extension OrderMachine.Challenge {
    /// The ways to prove names that a configuration allows, the preferred one first.
    static func ways(of section: Certificates) -> [Self] {
        section.dns == nil ? section.challenges.compactMap { Self(rawValue: $0.rawValue) } : [.dns]
    }
}

extension Duration {
    /// The durations, each of this length but the last one, that make up the whole.
    func parts(of length: Duration) -> [Duration] {
        var (parts, rest) = ([Duration](), self)
        while rest > .zero {
            parts.append(min(rest, length))
            rest -= length
        }
        return parts
    }
}
