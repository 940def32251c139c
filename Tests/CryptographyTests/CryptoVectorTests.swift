import Testing

@testable import Cryptography

/// Test vectors from the standards or from another library.
@Suite struct CryptoVectorTests {
    @Test func hashes_match_the_standards() {
        // FIPS 180-4, "abc".
        let text = Array("abc".utf8)
        #expect(hex(SHA256.hash(text)) == "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad")
        #expect(hex(SHA256.hash([])) == "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855")
        #expect(hex(SHA1.hash(text)) == "a9993e364706816aba3e25717850c26c9cd0d89d")
    }

    @Test func hmac_matches_RFC_4231() {
        let codes = HMACSHA256(key: SymmetricKey(data: Array("Jefe".utf8)))
        let expected = "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843"
        // Run twice to check that the keyed state is reusable.
        for _ in 0..<2 {
            #expect(hex(codes.authenticationCode(of: Array("what do ya want for nothing?".utf8))) == expected)
        }
    }

    @Test func hkdf_matches_RFC_5869() {
        let key = HKDFSHA256.deriveKey(
            from: SymmetricKey(data: Array(repeating: 0x0b, count: 22)),
            salt: Array(0...0x0c),
            info: Array(0xf0...0xf9),
            outputByteCount: 42
        )
        let expected = "3cb25f25faacd57a90434f64d0362f2a2d2d0a90cf1a5a4c5db02d56ecc4c5bf34007208d5b887185865"
        #expect(hex(key.bytes) == expected)
    }

    @Test func gcm_matches_its_specification() {
        // "The Galois/Counter Mode of Operation", test case 16.
        let half = bytes("feffe9928665731c6d6a8f9467308308")
        let plain = bytes(
            "d9313225f88406e5a55909c5aff5269a86a7a9531534f7da2e4c303d8a318a72"
                + "1c3c0c95956809532fcf0e2449a6b525b16aedf5aa0de657ba637b39"
        )
        let sealed = AES256GCM.seal(
            plain,
            key: SymmetricKey(data: half + half),
            nonce: bytes("cafebabefacedbaddecaf888"),
            authenticating: bytes("feedfacedeadbeeffeedfacedeadbeefabaddad2")
        )
        let expected =
            "522dc1f099567d07f47f37a32a84427d643a8cdcbfe5c0c97598a2bd2555d1aa"
            + "8cb08e48590dbb3da7b08b1056828838c5f61e6393ba7a0abcc9f662" + "76fc6ece0f4e1768cddf8853bb2d551b"
        #expect(sealed.map(hex) == expected)
    }

    @Test(arguments: [0, 1, 15, 16, 17, 1_200, 100_000])
    func gcm_round_trips_and_detects_tampering(size: Int) {
        let key = SymmetricKey(data: Array(0..<32))
        let nonce = [UInt8](repeating: 7, count: AES256GCM.nonceSize)
        let plain = (0..<size).map { UInt8(truncatingIfNeeded: $0 &* 31) }
        let authentic = Array("header".utf8)
        guard let sealed = AES256GCM.seal(plain, key: key, nonce: nonce, authenticating: authentic) else {
            Issue.record("not sealed")
            return
        }
        func open(_ sealed: [UInt8], _ nonce: [UInt8], _ authentic: [UInt8]) -> [UInt8]? {
            AES256GCM.open(sealed[...], key: key, nonce: nonce, authenticating: authentic)
        }
        #expect(open(sealed, nonce, authentic) == plain)
        for offset in [0, sealed.count / 2, sealed.count - 1] {
            var changed = sealed
            changed[offset] ^= 1
            #expect(open(changed, nonce, authentic) == nil)
        }
        #expect(open(sealed, nonce, authentic + [0]) == nil)
        #expect(open(sealed, [8] + nonce.dropFirst(), authentic) == nil)
        #expect(open(Array(sealed.dropLast()), nonce, authentic) == nil)
        #expect(open([], nonce, authentic) == nil)
    }

    @Test func wrong_key_and_nonce_sizes_are_rejected() {
        let nonce = [UInt8](repeating: 0, count: AES256GCM.nonceSize)
        let short = SymmetricKey(data: Array(0..<16))
        #expect(AES256GCM.seal([1], key: short, nonce: nonce, authenticating: []) == nil)
        let key = SymmetricKey(data: Array(0..<32))
        #expect(AES256GCM.seal([1], key: key, nonce: nonce + [0], authenticating: []) == nil)
        #expect(AES256GCM.open(ArraySlice(repeating: 0, count: 40), key: key, nonce: [], authenticating: []) == nil)
    }

    private func hex(_ bytes: [UInt8]) -> String {
        bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    private func bytes(_ hex: String) -> [UInt8] {
        let digits = hex.compactMap(\.hexDigitValue)
        return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
    }
}
