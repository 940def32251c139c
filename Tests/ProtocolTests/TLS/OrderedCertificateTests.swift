import Cryptography
import TestTraits
import Testing

@testable import Certificates
@testable import Harness

@Suite("ACME certificates", .sockets)
struct OrderedCertificateTests {
    private static let expiry = 1_900_000_000

    /// Returns the state file of a node that has a certificate for `a.example`.
    private func kept(_ key: P256SigningKey, of authority: String) throws -> String {
        let pem = try #require(
            SelfSignedCertificate.makePEM(names: ["a.example"], key: key, validity: 1_700_000_000...Self.expiry)
        )
        let certificate = try #require(IssuedCertificate(name: "a.example", chain: pem, key: key, account: "x"))
        let account = ClusterACMEAccount(key: String(decoding: key.pem, as: UTF8.self), url: "x")
        let job = ACMEJob(acmeDirectoryURL: authority, name: "a.example")
        func record(_ subject: String, _ value: some Encodable) -> ReplicatedACMERecord {
            let text = String(decoding: CanonicalJSON.encode(value), as: UTF8.self)
            return ReplicatedACMERecord(subject: subject, generation: 1, tieBreaker: 0, text: text)
        }
        let records = [
            record(job.certificateRecordKey, certificate), record(ClusterACMEAccount.recordKey(authority), account),
        ]
        return String(decoding: CertificateStateFileContents(records: records).serializedBytes, as: UTF8.self)
    }

    @Test("stored certificates are used at once without the CA, and challenges are served")
    func restart() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let key = try #require(P256SigningKey.generate())
        let nobody = try Backend.refusing()
        defer { nobody.stop() }
        let authority = "https://\(nobody.address)/dir"
        _ = try directory.write("certificates-one.txt", kept(key, of: authority))
        let backend = try Backend.responding()
        let yaml = """
            certificates: {acme_server: {url: "\(authority)"}}
            node: {name: one, state_directory: \(directory.path)}
            listeners:
              web: {address: "127.0.0.1:0", tls: {auto: [a.example, b.example]}, pool: main}
              plain:
                address: "127.0.0.1:0"
                rate_limit: {requests: 1, per: 1h, burst: 1}
                routes: [{redirect: {scheme: https}}]
            pools: {main: {backends: ["\(backend.address)"]}}
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            #expect(try OpenSSLClient(node.port).get().status == 200)
            let metric = "apus_certificate_expiry_timestamp_seconds"
            #expect(try await node.metric("\(metric){name=\"a.example\"}") == Self.expiry)
            #expect(try await node.metric("\(metric){name=\"b.example\"}") == 0)
            try await node.untilReady()
            #expect(try await node.admin("/readyz").text.contains("pending: b.example"))
            let plain = node.endpoint("plain")
            #expect(try Client(plain).exchange(Request.get("/")).status == 301)
            #expect(try Client(plain).exchange(Request.get("/")).status == 429)
            let token = "0123456789abcdef"
            let response = try Client(plain).exchange(Request.get("/.well-known/acme-challenge/\(token)"))
            #expect(response.status == 200 && response.text == "\(token).\(ACMEAccountKey(key: key).thumbprint)")
        }
    }
}
