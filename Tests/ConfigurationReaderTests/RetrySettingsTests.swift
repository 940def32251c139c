import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct RetrySettingsTests {
    @Test func omittedKeysHaveDefaults() throws {
        #expect(try load(Sample.minimal).pools[0].retries == nil)
        let retries = try load(Sample.pool("retries: {}")).pools[0].retries
        #expect(retries == .defaults)
        #expect(
            retries?.retriesOnConnectFailure == true && retries?.retriesOnReset == true
                && retries?.retriableStatuses == []
        )
        #expect(retries?.maxAttempts == 4 && retries?.budgetPercent == 20 && retries?.maxConcurrentRetries == nil)
        #expect(
            retries?.backendRecoveryTimeout == .seconds(3) && retries?.perTryTimeout == nil
                && retries?.retriesNonIdempotent == false
        )
    }

    @Test func everyKeyIsRead() throws {
        let line = """
            retries: {on: [503, reset, 429, 503], attempts: 2, per_try_timeout: 1s, hedge: true, non_idempotent: true, \
            wait: 0s, budget: 5%, limit: 9}
            """
        var expected = RetrySettings(
            retriesOnConnectFailure: false,
            retriesOnReset: true,
            retriableStatuses: [429, 503],
            maxAttempts: 2,
            perTryTimeout: .seconds(1),
            hedgesOnPerTryTimeout: true,
            backendRecoveryTimeout: .zero,
            retriesNonIdempotent: true,
            budgetPercent: 5,
            maxConcurrentRetries: 9
        )
        expected.waitsForUndrain = true
        #expect(try load(Sample.pool(line)).pools[0].retries == expected)
        #expect(try load(Sample.pool("retries: {on: connect_failure}")).pools[0].retries?.retriesOnReset == false)
    }

    @Test func offMeansOneAttemptAndNoBudgetMeansNoBound() throws {
        #expect(try load(Sample.pool("retries: off")).pools[0].retries?.maxAttempts == 1)
        #expect(try load(Sample.pool("retries: {budget: off}")).pools[0].retries?.budgetPercent == nil)
        let route = try load(Sample.routes("- {pool: api, retries: off}")).listeners[0].routes[0]
        #expect(route.retries?.maxAttempts == 1)
    }

    @Test func aPoolMayLimitConnections() throws {
        #expect(try load(Sample.minimal).pools[0].maxConnections == nil)
        #expect(try load(Sample.pool("max_connections: 50")).pools[0].maxConnections == 50)
    }

    @Test(arguments: errorCases)
    func reportsErrors(_ errorCase: ErrorCase) {
        #expect(failures(of: errorCase.yaml) == [errorCase.error])
    }

    static let errorCases = [
        ErrorCase(
            Sample.pool("retries: 3"),
            "8:14",
            """
            pools.api.retries: must be off or a mapping with the keys on, attempts, per_try_timeout, hedge, \
            non_idempotent, wait, budget, limit, got 3
            """
        ),
        ErrorCase(
            Sample.pool("retries: {on: [3xx]}"),
            "8:20",
            "pools.api.retries.on[0]: must be connect_failure, reset, a status 400 to 599, or a class or range such as 5xx or 500-504, got 3xx"
        ),
        ErrorCase(
            Sample.pool("retries: {on: 200}"),
            "8:19",
            "pools.api.retries.on: must be connect_failure, reset, a status 400 to 599, or a class or range such as 5xx or 500-504, got 200"
        ),
        ErrorCase(
            Sample.pool("retries: {hedge: true}"),
            "8:22",
            "pools.api.retries.hedge: needs 'per_try_timeout', after which a second backend is tried"
        ),
        ErrorCase(Sample.pool("retries: {attempts: 6}"), "8:25", "pools.api.retries.attempts: must be 1 to 5, got 6"),
        ErrorCase(
            Sample.pool("retries: {budget: 0.2}"),
            "8:23",
            "pools.api.retries.budget: must be off or a whole percentage from 0% to 100%, got 0.2; write 20% if it is a ratio"
        ),
        ErrorCase(
            Sample.pool("retries: {budget: 101%}"),
            "8:23",
            #"pools.api.retries.budget: must be off or a whole percentage from 0% to 100%, got "101%""#
        ),
        ErrorCase(
            Sample.routes("- {pool: api, retries: {budget: 20%}}"),
            "8:31",
            """
            listeners.web.routes[0].retries.budget: unknown key; known keys are on, attempts, per_try_timeout, \
            hedge, non_idempotent, wait
            """
        ),
        ErrorCase(
            Sample.routes("- {respond: {}, retries: {}}"),
            "8:32",
            "listeners.web.routes[0].retries: has no effect with respond, which uses no backend; remove it"
        ),
    ]
}
