/// Character classes of the HTTP grammar.
///
/// The lookup table is a string literal, so it needs no run-time initialisation or bounds checks. It has one character
/// per byte value: `0x40` plus that byte's class bits. A byte in no class therefore appears as `@`.
enum ByteClass {
    private static let tokenBit: UInt8 = 1
    private static let hostNameBit: UInt8 = 2
    private static let requestTargetBit: UInt8 = 4
    private static let pathBit: UInt8 = 8
    private static let hexDigitBit: UInt8 = 16

    /// Whether the byte is allowed in an HTTP token (RFC 9110, section 5.6.2).
    @inline(__always)
    static func isTokenByte(_ byte: UInt8) -> Bool { classBits(of: byte) & tokenBit != 0 }

    /// Whether the byte is allowed in a URI host name, excluding `%` (reg-name in RFC 3986, section 3.2.2).
    @inline(__always)
    static func isHostNameByte(_ byte: UInt8) -> Bool { classBits(of: byte) & hostNameBit != 0 }

    /// Whether the byte is allowed in a request target: visible ASCII except `#`, which begins a fragment.
    @inline(__always)
    static func isRequestTargetByte(_ byte: UInt8) -> Bool { classBits(of: byte) & requestTargetBit != 0 }

    /// Whether the byte is allowed in the path of a request target: visible ASCII except `#` and `?`.
    @inline(__always)
    static func isPathByte(_ byte: UInt8) -> Bool { classBits(of: byte) & pathBit != 0 }

    /// Whether the byte is a hexadecimal digit of either case.
    @inline(__always)
    static func isHexDigit(_ byte: UInt8) -> Bool { classBits(of: byte) & hexDigitBit != 0 }

    @inline(__always)
    static func isDigit(_ byte: UInt8) -> Bool { byte &- Octet.zero < 10 }

    /// Whether the byte is a control character, including tab and DEL.
    @inline(__always)
    static func isControl(_ byte: UInt8) -> Bool { byte < Octet.space || byte == Octet.delete }

    @inline(__always)
    static func isSpaceOrTab(_ byte: UInt8) -> Bool { byte == Octet.space || byte == Octet.tab }

    @inline(__always)
    private static func classBits(of byte: UInt8) -> UInt8 { classBitsLookupTable.utf8Start[Int(byte)] }

    private static var classBitsLookupTable: StaticString {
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
