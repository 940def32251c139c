import Testing

@testable import Tracing

@Suite("OTLP span encoding") struct SpanRecordTests {
    /// A message's fields, by number and in their order.
    private struct Message {
        var fields: [(field: Int, value: ProtobufReader.Value)] = []

        init(_ bytes: [UInt8]) {
            var reader = ProtobufReader(bytes[...])
            while let next = reader.next() { self.fields.append(next) }
        }

        func all(_ field: Int) -> [[UInt8]] {
            self.fields.compactMap {
                if $0.field == field, case .bytes(let bytes) = $0.value { Array(bytes) } else { nil }
            }
        }

        func text(_ field: Int) -> String? { self.all(field).first.flatMap { String(validating: $0, as: UTF8.self) } }

        func number(_ field: Int) -> UInt64? {
            self.fields.lazy.compactMap {
                if $0.field == field, case .number(let number) = $0.value { number } else { nil }
            }
            .first
        }

        /// Attributes in a field, as `name=value`.
        func attributes(_ field: Int) -> [String] {
            self.all(field).map { bytes in
                let pair = Message(bytes)
                let value = Message(pair.all(2).first ?? [])
                return "\(pair.text(1) ?? "?")=\(value.text(1) ?? value.number(3).map { "\($0)" } ?? "?")"
            }
        }
    }

    private static let parent = TraceContext(traceID: .init(high: 1, low: 2), spanID: 3, flags: 1)

    /// Records a span and returns its decoded message.
    private func span(of parent: TraceContext?, _ fill: (inout SpanRecord) -> Void) -> Message {
        let context = SpanSampler(ratePerMillion: SpanSampler.rateDenominator).makeContext(
            parent: parent,
            forcedSampling: nil,
            randomIDs: (4, 5, 6)
        )
        var record = Array("a=b".utf8).withUnsafeBytes { state in
            SpanRecord(context, parent: parent, state: parent == nil ? nil : state)
        }
        record.routePathPatterns = "/a"
        fill(&record)
        var batch = SpanBatch()
        record.end(httpMethod: "GET", times: (1_000, 2_000), hasFailed: true, into: &batch)
        record.end(httpMethod: "GET", times: (1_000, 3_000), hasFailed: true, into: &batch)
        #expect(batch.spanCount == 1 && !record.isRecording)
        return Message(Message(batch.encodedSpans).all(2).first ?? [])
    }

    @Test func a_span_has_its_ids_times_and_status() {
        let span = self.span(of: Self.parent) { _ in }
        #expect(span.all(1) == [[0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 2]])
        #expect(span.all(2) == [[0, 0, 0, 0, 0, 0, 0, 4]] && span.all(4) == [[0, 0, 0, 0, 0, 0, 0, 3]])
        #expect(span.text(5) == "GET /a" && span.number(6) == 2)
        #expect(span.number(7) == 1_000 && span.number(8) == 2_000 && span.number(16) == 0x301)
        #expect(Message(span.all(15).first ?? []).number(3) == 2)
        let first = self.span(of: nil) { _ in }
        #expect(span.text(3) == "a=b" && first.all(4) == [] && first.all(3) == [] && first.number(16) == 1)
    }

    @Test func attributes_and_events_are_valid_text() {
        let span = self.span(of: nil) { span in
            span.addAttribute("a", "b")
            span.addAttribute("number", 503)
            [UInt8]([0x61, 0xFF, 0x62]).withUnsafeBytes { span.addAttribute("wrong", $0) }
            span.addAttribute("long", String(repeating: "é", count: 10_000))
            span.add(event: "retry", at: 1_500, [("backend", "b1")])
        }
        let attributes = span.attributes(9)
        #expect(attributes.prefix(3) == ["a=b", "number=503", "wrong=a\u{FFFD}b"])
        // The truncated value and its ellipsis fit the limit.
        #expect(attributes[3] == "long=" + String(repeating: "é", count: (SpanSanitizer.maxValueLength - 3) / 2) + "…")
        let event = Message(span.all(11).first ?? [])
        #expect(event.number(1) == 1_500 && event.text(2) == "retry" && event.attributes(3) == ["backend=b1"])
    }

    @Test func a_long_state_keeps_whole_members() {
        let members = (0..<20).map { "v\($0)=" + String(repeating: "x", count: 250) }
        let kept = Array(members.joined(separator: ",").utf8).withUnsafeBytes {
            String(decoding: SpanSanitizer.truncatedTraceState(of: $0), as: UTF8.self)
        }
        #expect(kept == members.prefix(16).joined(separator: ","))
    }

    @Test func an_unsampled_span_records_nothing() {
        let context = SpanSampler(ratePerMillion: 0).makeContext(parent: nil, forcedSampling: nil, randomIDs: (4, 5, 6))
        var record = SpanRecord(context, parent: nil)
        record.addAttribute("a", "b")
        record.addAttribute("a", 1)
        record.add(event: "retry", at: 1, [])
        var batch = SpanBatch()
        record.end(httpMethod: "GET", times: (1, 2), hasFailed: false, into: &batch)
        #expect(batch == SpanBatch())
    }

    @Test func an_export_request_has_the_resource_and_all_spans() {
        var batch = SpanBatch()
        for number in 1...300 {
            let context = SpanSampler(ratePerMillion: SpanSampler.rateDenominator).makeContext(
                parent: nil,
                forcedSampling: nil,
                randomIDs: (UInt64(number), 5, 6)
            )
            var record = SpanRecord(context, parent: nil)
            record.end(httpMethod: "GET", times: (1, 2), hasFailed: false, into: &batch)
        }
        let source = OTLPRequestEncoder([("service.name", "apus"), ("zone", "a")], version: "1.2")
        let message = Message(source.encodeRequest(with: [batch, batch]))
        let resource = Message(message.all(1).first ?? [])
        #expect(Message(resource.all(1).first ?? []).attributes(1) == ["service.name=apus", "zone=a"])
        let scope = Message(resource.all(2).first ?? [])
        let program = Message(scope.all(1).first ?? [])
        #expect(program.text(1) == "apus" && program.text(2) == "1.2" && scope.all(2).count == 600)
    }
}
