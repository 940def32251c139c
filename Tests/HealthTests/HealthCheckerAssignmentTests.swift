import Base
import Health
import Testing

@Suite struct HealthCheckerAssignmentTests {
    private static let backends = (0..<3_000).map { UInt64($0) }

    private func members(_ count: Int) -> [String] { (1...count).map { "lb-\($0)" } }

    @Test(arguments: 1...20) func a_backend_has_three_checkers_however_many_members_there_are(count: Int) {
        let assignment = HealthCheckerAssignment(members: members(count))
        let probes = Set(Self.backends.map { assignment.checkerNames(forBackend: $0).count })
        #expect(probes == [min(3, count)])
        #expect(Self.backends.allSatisfy { Set(assignment.checkerNames(forBackend: $0)).count == min(3, count) })
        print("probes an interval of each backend with \(count) members: \(probes.sorted())")
    }

    @Test func without_members_nobody_checks() {
        #expect(HealthCheckerAssignment(members: []).checkerNames(forBackend: 1) == [])
    }

    @Test(arguments: [4, 5, 10, 20, 50]) func checks_are_spread_evenly(count: Int) {
        let assignment = HealthCheckerAssignment(members: members(count))
        var checks: [String: Int] = [:]
        for backend in Self.backends {
            for name in assignment.checkerNames(forBackend: backend) { checks[name, default: 0] += 1 }
        }
        let share = Double(Self.backends.count * 3) / Double(count)
        let least = Double(checks.values.min() ?? 0) / share
        let most = Double(checks.values.max() ?? 0) / share
        // Four standard deviations of a binomial count.
        let slack = 4 / share.squareRoot()
        #expect(checks.count == count)
        #expect(least > 1 - slack && most < 1 + slack)
        print("\(count) members: a member's share of the checks is \(least) to \(most) of the even one")
    }

    @Test func assignment_is_independent_of_member_order() {
        var random = SeededGenerator(state: 7)
        let names = members(12)
        let assignment = HealthCheckerAssignment(members: names)
        for _ in 0..<20 {
            let other = HealthCheckerAssignment(members: (names + ["lb-3"]).shuffled(using: &random))
            #expect(other == assignment)
            #expect(
                Self.backends.prefix(50).allSatisfy {
                    other.checkerNames(forBackend: $0) == assignment.checkerNames(forBackend: $0)
                }
            )
        }
    }

    @Test(arguments: 4...20) func a_member_that_goes_is_replaced_by_one_and_nothing_else_changes(count: Int) {
        let names = members(count)
        let before = HealthCheckerAssignment(members: names)
        let after = HealthCheckerAssignment(members: names.filter { $0 != "lb-2" })
        var changed = 0
        for backend in Self.backends {
            let (old, new) = (before.checkerNames(forBackend: backend), after.checkerNames(forBackend: backend))
            let stayed = old.filter { $0 != "lb-2" }
            #expect(Array(new.prefix(stayed.count)) == stayed || count == 4)
            #expect(Set(new).isSuperset(of: stayed) && Set(new).subtracting(old).count == old.count - stayed.count)
            if Set(old) != Set(new) { changed += 1 }
        }
        let share = Double(changed) / Double(Self.backends.count) * Double(count)
        #expect(share > 2.6 && share < 3.4)
    }

    @Test func members_and_backends_with_like_names_are_spread() {
        // All 120 combinations of three out of ten members occur.
        let assignment = HealthCheckerAssignment(members: members(10))
        let sets = Set(Self.backends.map { Set(assignment.checkerNames(forBackend: $0)) })
        #expect(sets.count == 120)
    }
}
