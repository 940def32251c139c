import ApusConfiguration
import Base
import NIOPosix

/// Creates and deletes the TXT records of DNS-01 challenges.
struct DNSChallengeProvider: Sendable {
    /// The maximum length of a CNAME chain.
    private static let maxCNAMEChainLength = 8

    let dns: ACMESettings.DNS
    /// Resolves a name's CNAME target, or returns nil if it has none.
    let resolveCNAME: @Sendable (String) async -> String?

    /// Creates the DNS-01 TXT records, which take some time to propagate.
    func present(_ challenges: [ACMEOrderMachine.ChallengeResponse]) async throws(ACMEOrderMachine.Failure) {
        for challenge in challenges { try await self.updateTXTRecord(challenge, isRemoval: false) }
    }

    /// Deletes the DNS-01 TXT records, ignoring failures.
    func cleanUp(_ challenges: [ACMEOrderMachine.ChallengeResponse]) async {
        for challenge in challenges { try? await self.updateTXTRecord(challenge, isRemoval: true) }
    }

    private func updateTXTRecord(_ challenge: ACMEOrderMachine.ChallengeResponse, isRemoval: Bool)
        async throws(ACMEOrderMachine
        .Failure)
    {
        let means = self.dns.provider
        // Hook programs follow CNAMEs themselves.
        let target = if case .server = means { await self.recordName(of: challenge) } else { "" }
        let errorMessage = try? await NIOThreadPool.singleton.runIfActive { () -> String? in
            switch means {
            case .programs(let present, let cleanup):
                DNSHook.run(isRemoval ? cleanup : present, isRemoval ? "cleanup" : "present", challenge)
            case .server(let server):
                Self.sendDynamicUpdate(
                    server,
                    .init(name: target, text: challenge.txtRecordValue, isRemoval: isRemoval)
                )
            }
        }
        if let errorMessage { throw ACMEOrderMachine.Failure(text: errorMessage, isTemporary: true) }
    }

    /// Returns the name at which the CA will find the record after following CNAMEs, possibly in another zone.
    func recordName(of challenge: ACMEOrderMachine.ChallengeResponse) async -> String {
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
        guard let bytes = try? FileContents(path: server.keyFile, maxSize: 64 << 10).bytes,
            let key = DNSUpdate.Key(name: server.keyName, text: bytes)
        else { return "\(server.keyFile) does not contain a base64 key" }
        let now = time(nil)
        var rejection: Int?
        for zone in update.zones {
            let id = UInt16.random(in: .min ... .max)
            do throws(DNSUpdateClient.Failure) {
                let answer = try DNSUpdateClient.exchange(
                    server.address,
                    update.signedMessage(zone: zone, key: key, id: id, now: now)
                )
                switch DNSUpdate.parseResponse(answer, id: id) {
                case .done: return nil
                case .wrongZone: continue
                case .badSignature(let code): return "\(title) \(Self.describeTSIGError(code, of: server))"
                // Some servers return REFUSED for zones that they do not serve.
                case .refused(5): rejection = 5
                case .refused(let code): return "\(title) rejected the update of \(update.name) with code \(code)"
                case nil: return "\(title) sent an invalid response"
                }
            } catch {
                return "\(title) is unreachable: \(error.text)"
            }
        }
        return rejection.map { "\(title) rejected the update of \(update.name) with code \($0)" }
            ?? "\(title) has no zone for \(update.name)"
    }

    /// Describes a TSIG error code for operators.
    private static func describeTSIGError(_ code: Int, of server: ACMESettings.DNS.Server) -> String {
        switch code {
        case 16: "has a key \(server.keyName) that differs from \(server.keyFile)"
        case 17: "has no key \(server.keyName) for HMAC-SHA256"
        case 18: "reports a clock skew of more than five minutes"
        default: "rejected the key \(server.keyName) with TSIG error \(code)"
        }
    }
}
