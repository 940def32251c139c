import Base
import FoundationEssentials
import Gossip
import Rollouts
import Statistics
import TestSupport

@testable import Auth
@testable import Certificates
@testable import Cluster
@testable import Cryptography
@testable import Routing
@testable import SharedTables
@testable import TLS

/// The parsers of stored files, tokens and certificates.
extension FuzzTarget {
    static let storedFiles = Self(name: "stored-files") {
        func read(_ name: String) throws -> [UInt8] {
            Array(try Data(contentsOf: URL(filePath: Release.previous.path(of: name))))
        }
        let lines = try ["kept/overrides-Lone_node.1", "stored/state/additions-lb", "stored/state/certificates-lb"]
            .flatMap { try read("\($0).txt").split(separator: 10).dropFirst().dropLast().map { Array($0) } }
        let history = try read("stored/state/rollouts-lb/book").drop { $0 != 10 }.dropFirst()
        let files = try ["kept/cluster.key", "stored/state/bans-lb.bin", "stored/state/sessions-lb.bin"].map(read)
        return lines + files + [Array(history), BinaryPacker.encode(NodeReport())]
    } parse: { input in
        // Writing the input as a line of a file gives it a valid checksum.
        let overrides = [BackendOverride.Kind.override, .addition].flatMap { kind in
            (try? BackendOverrideFileContents(
                BackendOverrideFileContents(unknownLines: [input]).serialized(as: kind),
                kind
            ))?.overrides ?? []
        }
        let records =
            (try? CertificateStateFileContents(
                CertificateStateFileContents(records: [], unknownLines: [input]).serializedBytes
            ))?
            .records
            ?? []
        for content in records.map({ Array($0.text.utf8) }) {
            _ = (
                IssuedCertificate(record: content), ClusterACMEAccount(record: content), ACMEOrderState(record: content)
            )
        }
        var reader = TableFileReader(size: input.count) { Array(input[$0]) }
        let results: [Bool] = [
            !overrides.isEmpty, !records.isEmpty, (try? ClusterKeyFile.parse(input, fileName: "key")) != nil,
            (try? SharedTable(entries: 100, bytes: 1 << 20, seed: 1).mergeEntries(from: &reader, now: 1)) == .intact,
            BinaryPacker.decode(RolloutHistory.self, in: input) != nil,
            BinaryPacker.decode(NodeReport.self, in: input) != nil,
            BinaryPacker.decode(ConfigurationBundle.self, in: input) != nil,
        ]
        return results.contains(true)
    }

    private static let signingKey = P256SigningKey.generate()
    private static let jwks = """
        {"keys": [{"kty": "EC", "crv": "P-256", "x": "\(Base64.encodedString(of: signingKey?.x ?? [], as: .url))",
        "y": "\(Base64.encodedString(of: signingKey?.y ?? [], as: .url))"}]}
        """
    private static let keySet = try? JWKSet(document: Array(jwks.utf8))
    private static let pointers = JSONPointerTree([["a"]: 0, ["b", "0", "c"]: 1])

    /// Uses the input as a request body, a JWKS, a whole JWT, and the header and the claims of a correctly signed JWT.
    static let json = Self(name: "json") {
        utf8([
            jwks, #"{"alg": "ES256", "typ": "JWT", "kid": "a"}"#,
            #"{"iss": "a", "aud": ["a"], "exp": 2e9, "nbf": -1.5, "a": "\ud83d\ude00\n", "b": [{"c": null}, true]}"#,
        ])
    } parse: { input in
        guard let keySet else { return false }
        _ = input.withUnsafeBytes { JSONScanner.lookUpPointers(pointers, in: $0, within: RuleMatchingCPUBudget()) }
        _ = try? JWKSet(document: input)
        for token in [input, sign(input, Array("{}".utf8)), sign(Array(#"{"alg": "ES256"}"#.utf8), input)] {
            _ = try? VerifiedJWT(
                token,
                keys: keySet,
                rules: JWTValidationRules(audiences: ["a"], leewaySeconds: 60),
                now: 1
            )
            .claim(
                atPath: "b.c"
            )
        }
        return JWTClaims(json: input) != nil
    }

    private static func sign(_ header: [UInt8], _ claims: [UInt8]) -> [UInt8] {
        let content = Array(
            "\(Base64.encodedString(of: header, as: .url)).\(Base64.encodedString(of: claims, as: .url))".utf8
        )
        let signature = signingKey?.signature(of: content) ?? []
        return content + ".\(Base64.encodedString(of: signature, as: .url))".utf8
    }

    /// The seeds are a certificate and a CRL.
    static let der = Self(name: "der") {
        [
            hex(
                """
                3082015530820107a00302010202143376e6305cb610115fb884a81073b289acb1c6a5300506032b65703020310d300b
                060355040a0c0454657374310f300d06035504030c06612e74657374301e170d3236313232383032333835355a170d32
                37303132373032333835355a3020310d300b060355040a0c0454657374310f300d06035504030c06612e74657374302a
                300506032b6570032100c33486412fc95cc85f1a71146f909fd18ffd2c72aa2c8b6b8094c821f1a9c6eca3533051301d
                0603551d0e04160414aa1d1edb12e9d0c8c2e1bf938046ef05397986b2301f0603551d23041830168014aa1d1edb12e9
                d0c8c2e1bf938046ef05397986b2300f0603551d130101ff040530030101ff300506032b65700341000ab103d4657901
                bcf81c5da9cb6c545a016adbcde2e99ced6b73472761c03b28828e6a4faac9861145f8898e1a94bf847ced1a36754bf6
                922e487998e9cb4906
                """
            ),
            hex(
                """
                3081ef3081a2020101300506032b65703020310d300b060355040a0c0454657374310f300d06035504030c06612e7465
                7374170d3236313232383032333835355a170d3237303130363032333835355a30223020020105170d32363031303130
                30303030305a300c300a0603551d1504030a0101a032303030220603551d1c0101ff04183016a011a00f860d68747470
                3a2f2f612e746573748101ff300a0603551d140403020101300506032b6570034100d682a4eef70b3896f2508bfe25a9
                33c5da3d15d4d4d55e105a64e09d0887ea921811ad0752ef2c2995d162c546861678fd2164671b7ee03ed3f7b46b5b43
                0703
                """
            ),
        ]
    } parse: { input in
        _ = DERReader.dottedOID(input[...])
        let subject = X509SubjectFormatter.format(der: input)
        return (try? CRL(input[...])) != nil || GnuTLSCertificate(der: input) != nil || !subject.isEmpty
    }
}
