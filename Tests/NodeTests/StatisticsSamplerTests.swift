import TestTraits
import Testing

@testable import Node

@Suite(.sockets) struct StatisticsSamplerTests {
    @Test func expensiveStatisticsAreSampledLessOften() {
        let costs: [Duration] = [.zero, .milliseconds(10), .milliseconds(150), .seconds(9)]
        let ages: [Duration] = [.milliseconds(900), .milliseconds(900), .seconds(3), .seconds(5)]
        #expect(costs.map { StatisticsSampler.maxSampleAge(samplingCost: $0) } == ages)
    }
}
