import Health
import Testing

@Suite struct BackendStateTests {
    @Test func usable_means_up_or_unwatched_and_neither_ejected_nor_draining() {
        for check in [nil, .unchecked, .up, .down] as [HealthCheckHistory.State?] {
            for isEjected in [false, true] {
                for isDraining in [false, true] {
                    let condition = BackendHealthInputs(
                        healthCheckState: check,
                        isEjected: isEjected,
                        isDraining: isDraining
                    )
                    let expected = (check == nil || check == .up) && !isEjected && !isDraining
                    #expect(condition.isUsable == expected)
                }
            }
        }
    }

    @Test func draining_takes_precedence() {
        #expect(BackendHealthInputs(healthCheckState: .down, isEjected: true, isDraining: true).state == .draining)
        #expect(BackendHealthInputs(healthCheckState: .down, isEjected: true).state == .down)
        #expect(BackendHealthInputs(healthCheckState: .unchecked).state == .unchecked)
        #expect(BackendHealthInputs(healthCheckState: .up, isUnresolved: true).state == .down)
        #expect(BackendHealthInputs(isDraining: true, isUnresolved: true).state == .draining)
        #expect(BackendHealthInputs(healthCheckState: .up, isEjected: true).state == .ejected)
        #expect(BackendHealthInputs().state == .up)
    }

    @Test func the_admin_api_knows_four_states() {
        #expect(Set(BackendState.allCases.map(\.reportedName)) == ["up", "down", "unchecked", "draining"])
        #expect(BackendState.ejected.reportedName == "down")
    }
}
