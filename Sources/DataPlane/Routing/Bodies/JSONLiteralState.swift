/// The progress through a JSON number (RFC 8259 section 6), `true`, `false` or `null`.
enum JSONLiteralState {
    case minus, zero, integer, point, fraction, exponentMark, exponentSign, exponent
    /// The letters that remain of a word, with the next one in the lowest byte.
    case word(UInt32)

    init?(firstByte byte: UInt8) {
        func word(_ rest: String) -> Self { .word(rest.utf8.reversed().reduce(0) { $0 << 8 | UInt32($1) }) }
        switch byte {
        case UInt8(ascii: "-"): self = .minus
        case UInt8(ascii: "0"): self = .zero
        case UInt8(ascii: "1")...UInt8(ascii: "9"): self = .integer
        case UInt8(ascii: "t"): self = word("rue")
        case UInt8(ascii: "f"): self = word("alse")
        case UInt8(ascii: "n"): self = word("ull")
        default: return nil
        }
    }

    var isComplete: Bool {
        switch self {
        case .zero, .integer, .fraction, .exponent, .word(0): true
        default: false
        }
    }

    /// Returns the state after a byte, or nil if the byte does not continue the literal.
    func advanced(by byte: UInt8) -> Self? {
        let (isDigit, isMark): (Bool, Bool) = (byte &- UInt8(ascii: "0") < 10, byte | 0x20 == UInt8(ascii: "e"))
        switch self {
        case .word(let rest): return rest != 0 && UInt8(truncatingIfNeeded: rest) == byte ? .word(rest >> 8) : nil
        case .minus: return byte == UInt8(ascii: "0") ? .zero : isDigit ? .integer : nil
        case .integer where isDigit: return .integer
        case .zero, .integer: return byte == UInt8(ascii: ".") ? .point : isMark ? .exponentMark : nil
        case .point: return isDigit ? .fraction : nil
        case .fraction: return isDigit ? .fraction : isMark ? .exponentMark : nil
        case .exponentMark where byte == UInt8(ascii: "+") || byte == UInt8(ascii: "-"): return .exponentSign
        case .exponentMark, .exponentSign, .exponent: return isDigit ? .exponent : nil
        }
    }
}
