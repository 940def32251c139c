import ApusConfiguration
import HTTPWire
import NIOCore

/// A compiled access log template.
///
/// The heads of the request and the response are released before the line is written. Each value is therefore
/// *captured* when it is available, as a record in a per-exchange buffer: its variable's index, its length and its bytes.
/// A later record for a variable replaces an earlier one.
struct AccessLogTemplate: Sendable {
    /// A variable, with the positions of its surrounding text in ``literals``.
    private struct Field: Sendable {
        let textBefore: Range<Int>
        let fallback: Range<Int>
        let escaping: LogEscaping
        let isRequestLine: Bool
    }

    private static let recordHeaderLength: Int = 8

    private var literals: [UInt8] = []
    private var fields: [Field] = []
    /// Where the text after the last variable begins in ``literals``.
    private var endTextOffset: Int = 0
    /// Whether to escape a leading `<0>` or similar prefix, which journald would read as a log priority.
    private let escapesJournaldPriority: Bool
    /// Nil if URLs are logged unchanged.
    let redactor: URLRedactor?
    /// The variables, by the time at which they are captured.
    private(set) var variables: AccessLogVariables = AccessLogVariables()

    init(_ template: Template, redactor: URLRedactor? = URLRedactor(), isStdout: Bool = false) {
        (self.redactor, self.escapesJournaldPriority) = (redactor, isStdout)
        var scanner: LogFormatScanner = LogFormatScanner()
        for (position, part) in template.parts.enumerated() {
            switch part {
            case .text(let text):
                scanner.scan(text)
                self.literals += text.utf8
            case .value(_, let fallback), .logged(_, let fallback), .loggedHeader(_, let fallback):
                let escaping: LogEscaping =
                    switch scanner.scanVariable() {
                    // Common Log Format parsers treat a space as the end of the user name.
                    case .plain: part == .logged(.user, fallback: fallback) ? .hexWithSpaces : .hex
                    case .jsonString: .jsonString
                    case .jsonValue: .jsonValue
                    }
                let start: Int = self.literals.count
                let isGiven: Bool = !fallback.isEmpty || template.partsWithEmptyFallback.contains(position)
                self.literals += escaping.missingValue(fallback: isGiven ? fallback : nil).utf8
                self.variables.add(part, at: self.fields.count)
                self.fields.append(
                    Field(
                        textBefore: self.endTextOffset..<start,
                        fallback: start..<self.literals.count,
                        escaping: escaping,
                        isRequestLine: part == .logged(.request, fallback: fallback)
                    )
                )
                self.endTextOffset = self.literals.count
            }
        }
        self.literals.append(UInt8(ascii: "\n"))
    }

    /// Captures what `write` appends as the value of a variable; nothing means that the value is missing.
    @inline(__always)
    static func capture(_ index: Int, into values: inout ByteBuffer, _ write: (inout ByteBuffer) -> Void) {
        let start: Int = values.writerIndex
        values.writeInteger(UInt64(truncatingIfNeeded: index), endianness: .little)
        write(&values)
        let length: Int = values.writerIndex - start - Self.recordHeaderLength
        values.setInteger(UInt32(truncatingIfNeeded: length), at: start + 4, endianness: .little)
    }

    /// Writes the line for the captured values, truncated to the maximum length.
    func writeLine(capturedValues: ByteBuffer, maxLineLength: Int = .max, into output: inout [UInt8]) {
        let maxLength: Int = self.literals.count + capturedValues.readableBytes * LogEscaping.maxGrowth
        withUnsafeTemporaryAllocation(of: Range<Int>.self, capacity: self.fields.count) { ranges in
            withUnsafeTemporaryAllocation(byteCount: maxLength, alignment: 1) { memory in
                guard let start = memory.baseAddress else { return }
                var writer: LogLineWriter = LogLineWriter(start)
                capturedValues.withUnsafeReadableBytes { records in
                    Self.findValues(in: records, ranges: ranges)
                    self.literals.withUnsafeBytes { self.write(records, ranges: ranges, literals: $0, to: &writer) }
                }
                let line: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: start, count: writer.writtenByteCount)
                guard line.count > maxLineLength else { return output.append(contentsOf: line) }
                output += self.truncator(for: Array(line), valueRanges: Array(ranges)).truncated(to: maxLineLength)
            }
        }
    }

    /// Initializes `ranges` with the position of each variable's value among the records.
    private static func findValues(in records: UnsafeRawBufferPointer, ranges: UnsafeMutableBufferPointer<Range<Int>>) {
        ranges.initialize(repeating: 0..<0)
        var offset: Int = 0
        while offset < records.count {
            let header: UInt64 = UInt64(littleEndian: records.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
            let start: Int = offset + Self.recordHeaderLength
            offset = start + Int(header >> 32)
            ranges[Int(header & 0xFFFF_FFFF)] = start..<offset
        }
    }

    /// Writes the line, and replaces each of the `ranges` with the part of the line that may be truncated.
    private func write(
        _ records: UnsafeRawBufferPointer,
        ranges: UnsafeMutableBufferPointer<Range<Int>>,
        literals: UnsafeRawBufferPointer,
        to writer: inout LogLineWriter
    ) {
        for (index, field) in self.fields.enumerated() {
            writer.write(bytes: UnsafeRawBufferPointer(rebasing: literals[field.textBefore]))
            var value: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: records[ranges[index]])
            guard let first = value.first else {
                writer.write(bytes: UnsafeRawBufferPointer(rebasing: literals[field.fallback]))
                continue
            }
            if writer.writtenByteCount == 0, self.escapesJournaldPriority, first == UInt8(ascii: "<") {
                writer.write("\\x3c")
                value = UnsafeRawBufferPointer(rebasing: value.dropFirst())
            }
            ranges[index] = field.escaping.write(value, to: &writer)
        }
        writer.write(bytes: UnsafeRawBufferPointer(rebasing: literals[self.endTextOffset...]))
    }

    private func truncator(for line: [UInt8], valueRanges: [Range<Int>]) -> LogLineTruncator {
        let ranges: [Range<Int>] = zip(self.fields, valueRanges).map { field, range in
            // Keep the HTTP version at the end of the request line, since log parsers expect three parts.
            guard field.isRequestLine, !range.isEmpty, let end = line[range].lastIndex(of: UInt8(ascii: " ")) else {
                return range
            }
            return range.lowerBound..<end
        }
        let isJSON: Bool = self.fields.contains { $0.escaping == .jsonString || $0.escaping == .jsonValue }
        return LogLineTruncator(line, valueRanges: ranges.filter { !$0.isEmpty }, isJSON: isJSON)
    }
}
