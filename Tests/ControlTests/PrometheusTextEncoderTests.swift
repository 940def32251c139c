import NIOCore
import Statistics
import TestTraits
import Testing

@testable import Control

@Suite("Prometheus text", .sockets)
struct PrometheusTextEncoderTests {
    private func render<Record>(_ metric: MetricDefinition<Record>, _ records: [([MetricLabel], Record)]) -> String {
        String(buffer: PrometheusTextEncoder.render(MetricFamily.makeFamilies([metric], records)))
    }

    @Test("a family has its help, its type and a line for each sample")
    func family() {
        let text = render(
            .counter("apus_requests_total", "Requests.", by: "code") { $0 },
            [([.init("pool", "api"), .init("zone", "a")], ["503": 1, "200": 7]), ([], ["404": -2])]
        )
        #expect(
            text == """
                # HELP apus_requests_total Requests.
                # TYPE apus_requests_total counter
                apus_requests_total{pool="api",zone="a",code="200"} 7
                apus_requests_total{pool="api",zone="a",code="503"} 1
                apus_requests_total{code="404"} -2

                """
        )
    }

    @Test("quotes, backslashes and line feeds are escaped in labels and help")
    func escaping() {
        #expect(
            render(.gauge("apus_x", "one\\two\nthree \"four\"") { $0 }, [([.init("backend", "a\"b\\c\nd\r\né}")], 1)])
                == "# HELP apus_x one\\\\two\\nthree \"four\"\n# TYPE apus_x gauge\n"
                + "apus_x{backend=\"a\\\"b\\\\c\\nd\r\\né}\"} 1\n"
        )
    }

    @Test("histogram buckets are cumulative, have their own bounds and end with +Inf")
    func histogram() {
        let text = render(
            .histogram("apus_seconds", "Time.") { $0 },
            [([], Histogram()), ([.init("pool", "a")], Histogram(bounds: [0.005, 1], counts: [3, 2, 1], sum: 4.25))]
        )
        #expect(
            text == """
                # HELP apus_seconds Time.
                # TYPE apus_seconds histogram
                apus_seconds_bucket{le="+Inf"} 0
                apus_seconds_sum 0
                apus_seconds_count 0
                apus_seconds_bucket{pool="a",le="0.005"} 3
                apus_seconds_bucket{pool="a",le="1"} 5
                apus_seconds_bucket{pool="a",le="+Inf"} 6
                apus_seconds_sum{pool="a"} 4.25
                apus_seconds_count{pool="a"} 6

                """
        )
    }

    @Test(
        "special values have Prometheus' names",
        arguments: [
            (Double.nan, "NaN"), (.infinity, "+Inf"), (-.infinity, "-Inf"), (3, "3"), (-2.5, "-2.5"), (1e300, "1e+300"),
        ]
    )
    func specialValues(value: Double, text: String) {
        #expect(render(.doubleGauge("x", "h") { $0 }, [([], value)]) == "# HELP x h\n# TYPE x gauge\nx \(text)\n")
    }

    @Test("thousands of samples keep their order and digits")
    func manySamples() {
        let values = Array(-1_001...9_000) + [.min, .max, 10_000_000_000]
        let text = render(.gauge("x", "h") { $0 }, values.map { ([.init("n", "\($0)")], $0) })
        #expect(text == "# HELP x h\n# TYPE x gauge\n" + values.map { "x{n=\"\($0)\"} \($0)\n" }.joined())
    }

    @Test("a family without samples is left out")
    func empty() {
        #expect(render(.gauge("x", "h") { _ in nil }, [([], 1)]).isEmpty)
    }
}
