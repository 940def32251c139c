/// The two logarithms gossip needs, without a mathematics library.
enum Logarithm {
    /// The base-2 logarithm, accurate to one in a million, computed by halving and repeated squaring.
    ///
    /// Values below 1 count as 1.
    static func log2(_ value: Int) -> Double {
        var rest = Double(max(1, value))
        var result = 0.0
        while rest >= 2 {
            rest /= 2
            result += 1
        }
        var bit = 0.5
        for _ in 0..<20 {
            rest *= rest
            if rest >= 2 {
                rest /= 2
                result += bit
            }
            bit /= 2
        }
        return result
    }

    /// The base-10 logarithm, rounded up.
    ///
    /// Values below 1 count as 1.
    static func ceilLog10(_ value: Int) -> Int {
        var power = 1
        var exponent = 0
        while power < value, exponent < 18 {
            power *= 10
            exponent += 1
        }
        return exponent
    }
}
