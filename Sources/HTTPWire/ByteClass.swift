/// Character classes of the HTTP grammar.
///
/// The lookup table is a string literal, so it needs no run-time initialisation or bounds checks. Each character is
/// `0x40` plus the bits below, so the rows for bytes 0x80 and up are all `@`.
enum ByteClass {
    private static let tokenBit: UInt8 = 1
    private static let hostNameBit: UInt8 = 2
    private static let targetBit: UInt8 = 4
    private static let pathBit: UInt8 = 8
    private static let hexDigitBit: UInt8 = 16

    /// Whether the byte is allowed in an HTTP token (RFC 9110, section 5.6.2).
    @inline(__always)
    static func isToken(_ byte: UInt8) -> Bool { classBits(of: byte) & tokenBit != 0 }

    /// Whether the byte is allowed in a URI host name, excluding `%` (reg-name in RFC 3986, section 3.2.2).
    @inline(__always)
    static func isHostName(_ byte: UInt8) -> Bool { classBits(of: byte) & hostNameBit != 0 }

    /// Whether the byte is allowed in a request target: visible ASCII except `#`, which begins a fragment.
    @inline(__always)
    static func isTarget(_ byte: UInt8) -> Bool { classBits(of: byte) & targetBit != 0 }

    /// Whether the byte is allowed in the path of a request target: like `isTarget`, but excluding `?`.
    @inline(__always)
    static func isPath(_ byte: UInt8) -> Bool { classBits(of: byte) & pathBit != 0 }

    /// A hexadecimal digit of either case.
    @inline(__always)
    static func isHexDigit(_ byte: UInt8) -> Bool { classBits(of: byte) & hexDigitBit != 0 }

    @inline(__always)
    static func isDigit(_ byte: UInt8) -> Bool { byte &- Octet.zero < 10 }

    /// A control character, tab and DEL included.
    @inline(__always)
    static func isControl(_ byte: UInt8) -> Bool { byte < Octet.space || byte == Octet.delete }

    @inline(__always)
    static func isSpaceOrTab(_ byte: UInt8) -> Bool { byte == Octet.space || byte == Octet.tab }

    @inline(__always)
    private static func classBits(of byte: UInt8) -> UInt8 { table.utf8Start[Int(byte)] }

    private static var table: StaticString {
        #"""
        @@@@@@@@@@@@@@@@\#
        @@@@@@@@@@@@@@@@\#
        @OLAOMOONNOONOOL\#
        __________LNLNLD\#
        L______OOOOOOOOO\#
        OOOOOOOOOOOLLLMO\#
        M______OOOOOOOOO\#
        OOOOOOOOOOOLMLO@\#
        @@@@@@@@@@@@@@@@\#
        @@@@@@@@@@@@@@@@\#
        @@@@@@@@@@@@@@@@\#
        @@@@@@@@@@@@@@@@\#
        @@@@@@@@@@@@@@@@\#
        @@@@@@@@@@@@@@@@\#
        @@@@@@@@@@@@@@@@\#
        @@@@@@@@@@@@@@@@
        """#
    }
}
