import HTTPWire

/// Translates an inbound HTTP/2 or HTTP/3 header section to HTTP/1.1 as it arrives.
///
/// The strict parser validates the result, so this class rejects only HTTP/2-specific errors and anything that would
/// change meaning in HTTP/1.1. An oversized section is truncated just past its limit so that the parser rejects it.
class HeaderSection {
    /// The violated rule and, if relevant, the header's name.
    struct Violation: Error {
        let rule: HeaderSectionError
        let header: String?
    }

    /// The maximum size of the translated section.
    final var sizeLimit = 0
    final var violation: Violation?

    func begin(sizeLimit: Int) {
        self.sizeLimit = sizeLimit
        self.violation = nil
    }

    final func headerArrived(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) {
        guard self.violation == nil else { return }
        do throws(HeaderSectionError) {
            try self.add(name, value)
        } catch {
            let isNamed = error.concernsSingleHeader && name.count <= 256
            self.violation = Violation(rule: error, header: isNamed ? String(decoding: name, as: UTF8.self) : nil)
        }
    }

    /// Appends a received header to the HTTP/1.1 form of the section.
    func add(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) throws(HeaderSectionError) {}

    /// Delivers the completed section to its stream.
    func complete(_ stream: MessageStream, endsStream: Bool) throws(HeaderSectionError) {}

    /// Throws the protocol violation found in an earlier header, if any; otherwise delivers the section to its stream.
    final func finish(_ stream: MessageStream, endsStream: Bool) throws(Violation) {
        if let violation = self.violation { throw violation }
        do throws(HeaderSectionError) {
            try self.complete(stream, endsStream: endsStream)
        } catch {
            throw Violation(rule: error, header: nil)
        }
    }
}

extension HeadLimits {
    /// The per-header overhead that HTTP/2 and HTTP/3 add to a section's size (RFC 9113 section 6.5.2).
    static let headerOverhead = 32

    /// The maximum section size, including that overhead.
    var maxHeaderSectionSize: Int { self.headerSize + Self.headerOverhead * self.headerCount }
}
