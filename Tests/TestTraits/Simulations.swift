import Glibc
package import Testing

/// Shortens the simulations for an unoptimized build, in which they would take hours.
package enum Simulations {
    /// Whether every test runs with all its cases, as in `Integration/simulate.sh`.
    package static let areComplete: Bool = getenv("APUS_SIMULATE").map { String(cString: $0) } == "1"

    /// Returns a test's seeds or other cases: all of them in a complete run, and otherwise the first.
    package static func cases<Case>(_ all: some Sequence<Case>) -> [Case] {
        self.areComplete ? Array(all) : Array(all.prefix(1))
    }
}

extension Trait where Self == ConditionTrait {
    /// The trait for a test of which even one case is slow.
    package static var long: Self { .enabled(if: Simulations.areComplete, "Integration/simulate.sh runs this test") }
}
