extension Int {
    /// Returns the greatest common divisor of two non-negative integers, or 0 if both are 0.
    package static func greatestCommonDivisor(_ first: Int, _ second: Int) -> Int {
        second == 0 ? first : greatestCommonDivisor(second, first % second)
    }
}
