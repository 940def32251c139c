import HTTPWire

/// A section of fields that is being received, and is written as text of HTTP/1.1 on the way.
///
/// The strict parser checks that text like any other. Only what is an error of HTTP/2 alone is refused here, and above all what
/// would mean something else as text. A section that is longer than its limit is cut off just behind it, so that the parser finds
/// it too long, too.
class FieldSection {
    /// What is wrong with it, and the field where that is one.
    struct Fault: Error {
        let rule: SectionFault
        let field: String?
    }

    /// The most bytes of text that are kept.
    final var limit = 0
    final var fault: Fault?

    func begin(limit: Int) {
        self.limit = limit
        self.fault = nil
    }

    final func fieldArrived(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) {
        guard self.fault == nil else { return }
        do throws(SectionFault) {
            try self.add(name, value)
        } catch {
            let isNamed = error.isOfOneField && name.count <= 256
            self.fault = Fault(rule: error, field: isNamed ? String(decoding: name, as: UTF8.self) : nil)
        }
    }

    /// Adds a field to the text.
    func add(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) throws(SectionFault) {}

    /// Gives the whole section to its stream.
    func complete(_ stream: MessageStream, endsStream: Bool) throws(SectionFault) {}

    /// The same, with a fault that was found before.
    final func finish(_ stream: MessageStream, endsStream: Bool) throws(Fault) {
        if let fault = self.fault { throw fault }
        do throws(SectionFault) {
            try self.complete(stream, endsStream: endsStream)
        } catch {
            throw Fault(rule: error, field: nil)
        }
    }
}

extension HeadLimits {
    /// Bytes that HTTP/2 and HTTP/3 count for each field besides its text (RFC 9113 section 6.5.2).
    static let fieldOverhead = 32

    /// The size of the largest section, counted so.
    var sectionSize: Int { self.headerSize + Self.fieldOverhead * self.headerFields }
}
