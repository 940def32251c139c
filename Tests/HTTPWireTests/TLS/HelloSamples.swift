/// ClientHellos captured from real clients, and builders for synthetic ones.
enum HelloSamples {
    /// `openssl s_client -servername Db.Example.com -alpn postgresql,h2` (3.0.19).
    static let openSSL = bytes(
        """
        160301014f0100014b0303d5f78d1e756b9ba104c7d5e45d4ac486fec48a76d76e208f9b92129c7a30796a2098eee40e07f4\
        c272cd3efdfec5978ebed910c29c462ef28545cb6caa39a57925003e130213031301c02cc030009fcca9cca8ccaac02bc02f\
        009ec024c028006bc023c0270067c00ac0140039c009c0130033009d009c003d003c0035002f00ff010000c4000000130011\
        00000e44622e4578616d706c652e636f6d000b000403000102000a00160014001d0017001e00190018010001010102010301\
        040023000000100010000e0a706f737467726573716c0268320016000000170000000d002a00280403050306030807080808\
        09080a080b080408050806040105010601030303010302040205020602002b0009080304030303020301002d000201010033\
        00260024001d0020600861de7ce352c1727456747efcb6e2644c5e4fa21eca8cbab426b2fd035a5c
        """
    )

    /// `openssl s_client -servername old.example.com -tls1_2`.
    static let openSSLWithTLS12 = bytes(
        """
        16030100cf010000cb0303c3e6d358fa1f49cc588de58a9d911d3015742eeab5082caaa80003fff7525f8b000038c02cc030\
        009fcca9cca8ccaac02bc02f009ec024c028006bc023c0270067c00ac0140039c009c0130033009d009c003d003c0035002f\
        00ff0100006a00000014001200000f6f6c642e6578616d706c652e636f6d000b000403000102000a000c000a001d0017001e\
        00190018002300000016000000170000000d002a0028040305030603080708080809080a080b080408050806040105010601\
        030303010302040205020602
        """
    )

    /// `openssl s_client -noservername`.
    static let nameless = bytes(
        """
        1603010124010001200303dc61f792b3e1d709b1d6273731e277ddf4e5cbb735a852e372b5c1216a5f7eae208f3872f52b10\
        b3800c7e1dc640e8aaa26084028afb65a3200564dfb89c663c81003e130213031301c02cc030009fcca9cca8ccaac02bc02f\
        009ec024c028006bc023c0270067c00ac0140039c009c0130033009d009c003d003c0035002f00ff01000099000b00040300\
        0102000a00160014001d0017001e0019001801000101010201030104002300000016000000170000000d002a002804030503\
        0603080708080809080a080b080408050806040105010601030303010302040205020602002b000908030403030302030100\
        2d00020101003300260024001d0020c6c34b8b0021d63b6ad36db3072fa5200b8704baa09a23eef8d00cec0a3c2748
        """
    )

    /// `curl https://www.example.com/` (7.88.1), padded to 512 bytes.
    static let curl = bytes(
        """
        1603010200010001fc030312d4809dae838e60521c79dbb349017d61be82e32929189a809aed9ed63336d820397bd7ce0bce\
        2e98443a136aba8ee96cd5102797978c046fe1e49bf1300e6524003e130213031301c02cc030009fcca9cca8ccaac02bc02f\
        009ec024c028006bc023c0270067c00ac0140039c009c0130033009d009c003d003c0035002f00ff01000175000000140012\
        00000f7777772e6578616d706c652e636f6d000b000403000102000a00160014001d0017001e001900180100010101020103\
        01040010000e000c02683208687474702f312e31001600000017000000310000000d002a0028040305030603080708080809\
        080a080b080408050806040105010601030303010302040205020602002b0009080304030303020301002d00020101003300\
        260024001d002048865b7e69523a1b08fd4b77479c4b6d9c0df657429a4d6e48fbbcfc9e317a7d001500ae00000000000000\
        0000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000\
        0000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000\
        0000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000\
        0000000000000000000000000000000000
        """
    )

    private static func bytes(_ hex: String) -> [UInt8] {
        let digits = hex.utf8.map { $0 < 0x3A ? $0 - 0x30 : $0 - 0x57 }
        return stride(from: 0, to: digits.count, by: 2).map { digits[$0] << 4 | digits[$0 + 1] }
    }

    // MARK: Parts

    /// A length-prefixed TLS vector.
    static func vector(_ lengthBytes: Int, _ content: [UInt8]) -> [UInt8] {
        (0..<lengthBytes).reversed().map { UInt8(truncatingIfNeeded: content.count >> (8 * $0)) } + content
    }

    /// An SNI extension.
    static func serverName(_ name: String) -> [UInt8] {
        [0, 0] + vector(2, vector(2, [0] + vector(2, latin1(name))))
    }

    /// An ALPN extension.
    static func protocols(_ names: [String]) -> [UInt8] {
        [0, 16] + vector(2, vector(2, names.flatMap { vector(1, latin1($0)) }))
    }

    /// A handshake message with these extensions; nil omits the extension list.
    static func message(_ extensions: [UInt8]?) -> [UInt8] {
        let start = [3, 3] + [UInt8](repeating: 7, count: 32) + vector(1, [1, 2, 3]) + vector(2, [0x13, 1])
        return [1] + vector(3, start + vector(1, [0]) + (extensions.map { vector(2, $0) } ?? []))
    }

    /// Splits a message into records of `size` bytes.
    static func records(_ message: [UInt8], of size: Int = 16_384) -> [UInt8] {
        stride(from: 0, to: message.count, by: size).flatMap { start -> [UInt8] in
            let end = min(message.count, start + size)
            return [22, 3, 1] + vector(2, Array(message[start..<end]))
        }
    }

    /// A ClientHello with these extensions, in one record.
    static func hello(_ extensions: [UInt8]...) -> [UInt8] { records(message(extensions.flatMap { $0 })) }
}
