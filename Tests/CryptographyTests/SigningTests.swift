import Testing

@testable import Cryptography

@Suite struct SigningTests {
    /// The key of RFC 6979, A.2.5.
    private static let known = """
        -----BEGIN PRIVATE KEY-----
        MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgya+p2EW6dRZrXCFX
        Z7HWk05Qw9s26JsSe4piKxIPZyGhRANCAARg/tS6JVqdMclh63TGNW1owEm4kjth
        +mzmaWIuYPKftnkD/hAIuLyZpBrp6VYovGTy8bIMLX6fUXejwpTURiKZ
        -----END PRIVATE KEY-----
        """

    @Test func signature_matches_RFC_6979() throws {
        let key = try #require(P256SigningKey(pem: Array(Self.known.utf8)))
        #expect(hex(key.x) == "60fed4ba255a9d31c961eb74c6356d68c049b8923b61fa6ce669622e60f29fb6")
        #expect(hex(key.y) == "7903fe1008b8bc99a41ae9e95628bc64f2f1b20c2d7e9f5177a3c294d4462299")
        let signature = try #require(key.signature(of: Array("sample".utf8)))
        #expect(hex(Array(signature.prefix(32))) == "efd48b2aacb6a8fd1140dd9cd45e81d69d2c877b56aaf991c34d0ea84eaf3716")
        #expect(hex(Array(signature.suffix(32))) == "f7cb1c942d657c41d436c7a1b6e29f65f3e900dbb9aff4064dc4ab2f843acda8")
    }

    @Test func keys_round_trip_and_invalid_PEM_is_rejected() throws {
        let key = try #require(P256SigningKey.generate())
        #expect(P256SigningKey(pem: key.pem) == key)
        #expect(P256SigningKey.generate() != key)
        for text in ["", "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n"] {
            #expect(P256SigningKey(pem: Array(text.utf8)) == nil)
        }
    }

    @Test func certificate_fields_round_trip() throws {
        let (key, other) = (try #require(P256SigningKey.generate()), try #require(P256SigningKey.generate()))
        let names: [X509SubjectAltName] = ["a.example", .address([203, 0, 113, 7]), "*.b.example"]
        let pem = try #require(
            SelfSignedCertificate.makePEM(names: names, key: key, validity: 1_800_000_000...1_800_086_400)
        )
        let metadata = try #require(CertificateMetadata(pem: pem, key: key))
        #expect(metadata.subjectAltNames == names)
        #expect(metadata.notBefore == 1_800_000_000)
        #expect(metadata.notAfter == 1_800_086_400)
        #expect(metadata.issuer == "CN=certificate pending")
        #expect(!metadata.serialNumber.isEmpty)
        #expect(CertificateMetadata(pem: pem, key: other) == nil)
        #expect(CertificateMetadata(pem: Array(pem.dropLast(200)), key: key) == nil)
    }

    @Test func a_request_has_its_names() throws {
        let key = try #require(P256SigningKey.generate())
        let request = try #require(CertificateSigningRequest.makeDER(names: ["www.example"], key: key))
        #expect(request.first == 0x30)
        #expect(request.containsSequence(Array("www.example".utf8)))
        #expect(request.containsSequence(key.x + key.y))
        #expect(CertificateSigningRequest.makeDER(names: [], key: key) == nil)
    }
}

@Suite struct EphemeralX25519EncryptionTests {
    @Test func public_key_matches_OpenSSL() throws {
        // OpenSSL's result for the same private key.
        let secret = "77076d0a7318a57d3c16c17251b26645df4c2f92ebc0992ac177fba51db92c2a"
        let offer = try #require(EphemeralX25519Encryption.KeyPair(secret: bytes(secret)))
        #expect(hex(offer.publicKey) == "f8a9535a2d2ff605e8e144d54f4ef5c62313a2055dbb21fddd3fd9c299eb015d")
    }

    @Test func only_the_offer_opens_what_was_sealed_for_it() throws {
        let offer = try #require(EphemeralX25519Encryption.KeyPair(secret: Array(1...32)))
        let other = try #require(EphemeralX25519Encryption.KeyPair(secret: Array(2...33)))
        let plain = Array("a private key".utf8)
        let sealed = try #require(
            EphemeralX25519Encryption.seal(plain, for: offer.publicKey, ephemeralSecret: Array(3...34))
        )
        #expect(offer.open(sealed) == plain)
        #expect(other.open(sealed) == nil)
        #expect(!sealed.containsSequence(plain))
        for index in sealed.indices {
            var changed = sealed
            changed[index] ^= 1
            #expect(offer.open(changed) == nil, "byte \(index)")
        }
        #expect(offer.open(Array(sealed.prefix(20))) == nil)
        // An all-zero public key would give a predictable shared secret.
        #expect(
            EphemeralX25519Encryption.seal(plain, for: [UInt8](repeating: 0, count: 32), ephemeralSecret: Array(3...34))
                == nil
        )
        #expect(EphemeralX25519Encryption.seal(plain, for: [1, 2], ephemeralSecret: Array(3...34)) == nil)
    }
}

private func hex(_ bytes: [UInt8]) -> String {
    bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
}

private func bytes(_ text: String) -> [UInt8] {
    let digits = Array(text)
    return stride(from: 0, to: digits.count, by: 2).compactMap { UInt8(String(digits[$0...$0 + 1]), radix: 16) }
}

extension [UInt8] {
    /// Whether another array occurs as a contiguous subsequence.
    fileprivate func containsSequence(_ other: [UInt8]) -> Bool {
        indices.contains { self[$0...].starts(with: other) }
    }
}
