package import ApusConfiguration
import Base
import Cryptography
import Logging

/// Orders one certificate or registers the account, by driving ``OrderMachine`` against the ACME server.
package struct CertificateOrder: Sendable {
    /// The time allowed for an order, excluding the time to provision challenges.
    private static let patience = Duration.seconds(600)
    /// The maximum size of an external account key file in bytes.
    private static let keySizeMax = 64 << 10

    let assignment: CertificateStateMachine.Assignment
    let section: ACMESettings
    let client: HTTPClient
    let keeper: CertificateManager

    private var job: CertificateJob { self.assignment.job }

    /// Runs the order until it succeeds or this attempt fails.
    func run() async -> CertificateStateMachine.Outcome {
        do throws(ACMEOrderMachine.Failure) {
            let known = self.job.isAccount ? self.assignment.account?.key ?? self.assignment.key : self.assignment.key
            let key = known.flatMap { SigningKey(pem: Array($0.utf8)) } ?? SigningKey.make()
            guard let key else {
                throw ACMEOrderMachine.Failure(text: "cannot generate a key: no random source", isTemporary: true)
            }
            var machine = try self.machine(key)
            var proofs: [ACMEOrderMachine.ChallengeResponse] = []
            let result: Result<CertificateStateMachine.Outcome, ACMEOrderMachine.Failure>
            do throws(ACMEOrderMachine.Failure) {
                result = .success(try await self.talk(&machine, key, &proofs))
            } catch {
                result = .failure(error)
            }
            if let problem = machine.emailProblem {
                let metadata: Logger.Metadata = ["authority": "\(self.job.authority)", "reason": "\(problem)"]
                self.keeper.logger.warning("ACME server rejected the email address", metadata: metadata)
            }
            if let dns = self.section.dns {
                let (records, shown) = (DNSChallengeProvider(dns: dns, alias: self.keeper.alias), proofs)
                // Use a separate task, since this one may be cancelled.
                await Task { await records.cleanUp(shown) }.value
            }
            return try result.get()
        } catch {
            // Cancellation means shutdown or new settings, so the failure does not count.
            return Task.isCancelled ? .dropped : .failed(error)
        }
    }

    private func machine(_ key: SigningKey) throws(ACMEOrderMachine.Failure) -> ACMEOrderMachine {
        let account = self.assignment.account
        guard let accountKey = self.job.isAccount ? key : account.flatMap({ SigningKey(pem: Array($0.key.utf8)) })
        else {
            throw ACMEOrderMachine.Failure(text: "invalid ACME account key")
        }
        var goal: ACMEOrderMachine.OrderRequest?
        if !self.job.isAccount {
            guard let request = CertificateRequest.der(names: self.job.names.map { .init(text: $0) }, key: key) else {
                throw ACMEOrderMachine.Failure(text: "cannot create a CSR for this name")
            }
            goal = ACMEOrderMachine.OrderRequest(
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
        return ACMEOrderMachine(
            directory: self.job.authority,
            account: ACMEAccountKey(key: accountKey, url: account?.url),
            email: self.section.email,
            knownEmail: account?.email,
            binding: try self.section.account.map { account throws(ACMEOrderMachine.Failure) in try Self.binding(account) },
            goal: goal
        )
    }

    private static func binding(_ account: ACMESettings.ExternalAccount) throws(ACMEOrderMachine.Failure) -> ACMEAccountKey.ExternalBinding {
        guard let bytes = try? FileContents(path: account.keyFile, sizeMax: self.keySizeMax).bytes,
            let binding = ACMEAccountKey.ExternalBinding(keyID: account.keyID, text: bytes)
        else { throw ACMEOrderMachine.Failure(text: "\(account.keyFile) does not contain a base64 key") }
        return binding
    }

    /// Validates an external account key file.
    package static func problems(ofKey path: String) -> [FileProblem] {
        do throws(FileReadError) {
            let bytes = try FileContents(path: path, sizeMax: keySizeMax).bytes
            return ACMEAccountKey.ExternalBinding(keyID: "", text: bytes) == nil
                ? [FileProblem("\(path): does not contain a base64 key")] : []
        } catch {
            return [FileProblem("\(path): cannot be read: \(error.text)")]
        }
    }

    private func talk(
        _ machine: inout ACMEOrderMachine,
        _ key: SigningKey,
        _ shown: inout [ACMEOrderMachine.ChallengeResponse]
    ) async throws(ACMEOrderMachine.Failure) -> CertificateStateMachine.Outcome {
        let authority = ACMEClient(client: self.client)
        var end = ContinuousClock.now + Self.patience
        var progress = CertificateStateMachine.Progress(key: String(decoding: key.pem, as: UTF8.self), order: machine.order)
        // Share the key, so that a member that resumes this order gets the same account or certificate.
        self.keeper.report(.progress(self.job, progress))
        var (isAtWork, account) = (false, self.assignment.account)
        var step = machine.resume()
        while ContinuousClock.now < end, !Task.isCancelled {
            switch step {
            case .send(let request):
                do throws(HTTPClient.Failure) {
                    let (answer, time) = try await authority.send(request)
                    // With a wrong local clock, the job may not really be due.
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
        let remark = machine.remark.map { "; last error: \($0)" } ?? ""
        throw ACMEOrderMachine.Failure(text: "ACME order timed out after \(Self.patience)\(remark)", isTemporary: true)
    }

    /// Whether the job updates the email address of an existing account.
    private var tellsEmail: Bool { self.job.isAccount && self.assignment.account != nil }

    /// Shares changes to the account with the other members.
    private func share(_ machine: ACMEOrderMachine, _ account: inout SharedAccount?) {
        guard let before = account, let url = machine.account.url else { return }
        let now = SharedAccount(key: before.key, url: url, email: machine.knownEmail)
        guard now != before else { return }
        account = now
        self.keeper.report(.account(now, authority: self.job.authority))
    }

    /// Publishes the challenge responses in DNS or on all members.
    private func present(
        _ proofs: [ACMEOrderMachine.ChallengeResponse],
        _ progress: inout CertificateStateMachine.Progress
    ) async throws(ACMEOrderMachine.Failure) {
        if let dns = self.section.dns {
            try await DNSChallengeProvider(dns: dns, alias: self.keeper.alias).present(proofs)
            for part in dns.wait.parts(of: CertificateStateMachine.reporting) where !Task.isCancelled {
                try? await Task.sleep(for: part)
                // Other members would take the order over otherwise.
                self.keeper.report(.progress(self.job, progress))
            }
            return
        }
        progress.answers = Dictionary(proofs.map { ($0.question, $0.authorization) }) { first, _ in first }
        await self.keeper.agree(on: progress, of: self.job)
    }

    private func issued(_ pem: [UInt8], _ key: SigningKey, by machine: ACMEOrderMachine) -> CertificateStateMachine.Outcome {
        let account = machine.account.url ?? ""
        if let chain = self.section.chain, CertificateMetadata.chainEnd(of: pem) != chain {
            self.keeper.logger.warning(
                "preferred chain not offered; using the CA's default chain",
                metadata: ["name": "\(self.job.name)", "chain": "\(chain)"]
            )
        }
        guard
            var certificate = IssuedCertificate(name: self.job.name, chain: pem, key: key, account: account)
        else {
            return .failed(ACMEOrderMachine.Failure(text: "ACME server returned an invalid certificate for this name"))
        }
        certificate.proof = machine.goal?.challenge.rawValue
        return .issued(certificate)
    }

    func log(_ outcome: CertificateStateMachine.Outcome) {
        let logger = self.keeper.logger
        var metadata: Logger.Metadata = self.job.isAccount ? [:] : ["name": "\(self.job.name)"]
        metadata["authority"] = "\(self.job.authority)"
        switch outcome {
        case .account(let account) where self.tellsEmail:
            guard account.email == self.section.email else { break }
            logger.notice("ACME account email updated", metadata: metadata)
        case .account: logger.notice("ACME account registered", metadata: metadata)
        case .issued(let certificate):
            metadata["issuer"] = "\(certificate.issuer)"
            logger.notice("certificate issued", metadata: metadata)
        case .failed(let failure):
            metadata["reason"] = "\(failure.text)"
            logger.error(
                self.job.isAccount ? "ACME account registration failed" : "certificate order failed",
                metadata: metadata
            )
        case .dropped: break
        }
    }
}

extension ACMEOrderMachine.ChallengeType {
    /// Returns the challenge types that a configuration allows, in order of preference.
    static func ways(of section: ACMESettings) -> [Self] {
        section.dns == nil ? section.challenges.compactMap { Self(rawValue: $0.rawValue) } : [.dns]
    }
}

extension Duration {
    /// Splits the duration into intervals of `length`, of which the last may be shorter.
    func parts(of length: Duration) -> [Duration] {
        var (parts, rest) = ([Duration](), self)
        while rest > .zero {
            parts.append(min(rest, length))
            rest -= length
        }
        return parts
    }
}
