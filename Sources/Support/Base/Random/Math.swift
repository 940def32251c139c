import Glibc

/// Mathematical functions for the modules that may not import system libraries.
package enum Math {
    package static func exp(_ power: Double) -> Double { Glibc.exp(power) }
    package static func exp2(_ power: Double) -> Double { Glibc.exp2(power) }
    package static func log(_ value: Double) -> Double { Glibc.log(value) }
    package static func log2(_ value: Double) -> Double { Glibc.log2(value) }
}
