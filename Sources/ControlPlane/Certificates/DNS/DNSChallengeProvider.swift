import ApusConfiguration
import Base
import Glibc

/// Creates and deletes the TXT records of DNS-01 challenges.
struct DNSChallengeProvider: Sendable {
    /// Waits for hook programs and DNS servers.
    private static let queue: BlockingQueue = BlockingQueue(maxThreads: 32)

    /// The maximum length of a CNAME chain.
    private static let maxCNAMEChainLength = 8

    let dnsSettings: ACMESettings.DNS
    /// Resolves a name's CNAME target, or returns nil if it has none.
    let resolveCNAME: @Sendable (String) async -> String?

    /// Creates the DNS-01 TXT records, which take some time to propagate.
    func present(_ challenges: [ACMEOrderStateMachine.ChallengeResponse]) async throws(ACMEOrderStateMachine.Failure) {
        for challenge in challenges { try await self.updateTXTRecord(challenge, isRemoval: false) }
    }

    /// Deletes the DNS-01 TXT records, ignoring failures.
    func cleanUp(_ challenges: [ACMEOrderStateMachine.ChallengeResponse]) async {
        for challenge in challenges { try? await self.updateTXTRecord(challenge, isRemoval: true) }
    }

    private func updateTXTRecord(_ challenge: ACMEOrderStateMachine.ChallengeResponse, isRemoval: Bool)
        async throws(ACMEOrderStateMachine
        .Failure)
    {
        let means = self.dnsSettings.provider
        // Resolve CNAMEs only for dynamic DNS updates; hook programs follow them on their own.
        let target = if case .server = means { await self.recordName(of: challenge) } else { "" }
        let update: @Sendable () -> String? = {
            switch means {
            case .programs(let present, let cleanup):
                DNSChallengeHook.run(
                    program: isRemoval ? cleanup : present,
                    action: isRemoval ? "cleanup" : "present",
                    challenge: challenge
                )
            case .server(let server):
                Self.sendDynamicUpdate(
                    server,
                    .init(recordName: target, txtValue: challenge.txtRecordValue, isRemoval: isRemoval)
                )
            }
        }
        let errorMessage: String?
        do { errorMessage = try await Self.queue.run(update) } catch { errorMessage = "cannot update DNS: \(error)" }
        if let errorMessage { throw ACMEOrderStateMachine.Failure(text: errorMessage, isTemporary: true) }
    }

    /// Returns the name at which the CA will find the record after following CNAMEs, possibly in another zone.
    func recordName(of challenge: ACMEOrderStateMachine.ChallengeResponse) async -> String {
        var target = "_acme-challenge.\(challenge.name)"
        for _ in 0..<Self.maxCNAMEChainLength {
            guard let next = await self.resolveCNAME(target) else { break }
            target = next
        }
        return target
    }

    /// Sends a dynamic update to a name server; blocks.
    ///
    /// - Returns: An error message, or nil on success.
    private static func sendDynamicUpdate(_ server: ACMESettings.DNS.Server, _ update: DNSUpdate) -> String? {
        let title = "the name server \(server.address.text)"
        guard let bytes = try? FileContents(path: server.tsigKeyFile, maxSize: 64 << 10).bytes,
            let key = DNSUpdate.Key(name: server.tsigKeyName, text: bytes)
        else { return "\(server.tsigKeyFile) does not contain a base64 TSIG key; save only the key, as UTF-8" }
        let now = time(nil)
        var rejection: Int?
        for zone in update.candidateZones {
            let id = UInt16.random(in: .min ... .max)
            do throws(DNSUpdateClient.Failure) {
                let answer = try DNSUpdateClient.sendRequest(
                    to: server.address,
                    message: update.signedMessage(zone: zone, key: key, id: id, now: now)
                )
                switch DNSUpdate.parseResponse(answer, id: id) {
                case .done: return nil
                case .wrongZone: continue
                case .badSignature(let code): return "\(title) \(Self.describeTSIGError(code, of: server))"
                // Some servers return REFUSED for zones that they do not serve.
                case .refused(5): rejection = 5
                case .refused(let code): return "\(title) rejected the update of \(update.recordName) with code \(code)"
                case nil: return "\(title) sent an invalid response"
                }
            } catch {
                return "\(title) is unreachable: \(error.text)"
            }
        }
        return rejection.map { "\(title) rejected the update of \(update.recordName) with code \($0)" }
            ?? "\(title) has no zone for \(update.recordName)"
    }

    /// Describes a TSIG error code for operators.
    private static func describeTSIGError(_ code: Int, of server: ACMESettings.DNS.Server) -> String {
        switch code {
        case 16: "has a TSIG key \(server.tsigKeyName) that differs from \(server.tsigKeyFile)"
        case 17: "has no TSIG key \(server.tsigKeyName) for HMAC-SHA256"
        case 18: "reports a clock skew of more than five minutes"
        default: "rejected the key \(server.tsigKeyName) with TSIG error \(code)"
        }
    }
}
