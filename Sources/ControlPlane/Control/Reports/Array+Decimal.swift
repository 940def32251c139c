extension [UInt8] {
    /// Appends a number's digits; `description` takes several times as long, and most counts have only a few.
    mutating func append(decimal number: Int) {
        if number < 0 { append(UInt8(ascii: "-")) }
        var unit: UInt = 1
        while unit <= number.magnitude / 10 { unit *= 10 }
        while unit > 1 {
            append(UInt8(ascii: "0") + UInt8(number.magnitude / unit % 10))
            unit /= 10
        }
        append(UInt8(ascii: "0") + UInt8(number.magnitude % 10))
    }
}
