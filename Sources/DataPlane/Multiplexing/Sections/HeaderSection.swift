import HTTPWire

/// Translates an inbound HTTP/2 or HTTP/3 header section to HTTP/1.1 as it arrives.
///
/// The proxy's HTTP/1.1 parser validates the result, so this class rejects only HTTP/2-specific errors and anything
/// that would change meaning in HTTP/1.1. An oversized section is truncated just past its limit so that the parser
/// rejects it.
class HeaderSection {
    /// A protocol error in a header section, with the name of the offending header if relevant.
    struct Violation: Error {
        let rule: HeaderSectionError
        let header: String?
    }

    /// The maximum size of the header section in bytes, measured in its HTTP/1.1 form.
    final var sizeLimit = 0
    final var violation: Violation?

    func begin(sizeLimit: Int) {
        self.sizeLimit = sizeLimit
        self.violation = nil
    }

    @inline(__always)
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
    func deliver(to stream: MultiplexedHTTPStream, endsStream: Bool) throws(HeaderSectionError) {}

    /// Throws the protocol violation found in an earlier header, if any; otherwise delivers the section to its stream.
    final func deliverIfValid(to stream: MultiplexedHTTPStream, endsStream: Bool) throws(Violation) {
        if let violation = self.violation { throw violation }
        do throws(HeaderSectionError) {
            try self.deliver(to: stream, endsStream: endsStream)
        } catch {
            throw Violation(rule: error, header: nil)
        }
    }
}

extension HeadLimits {
    /// The overhead in bytes that each header adds to a header section's size in HTTP/2 and HTTP/3 (RFC 9113 section
    /// 6.5.2).
    static let headerOverhead = 32

    /// The maximum size of a header section in bytes, including the 32 bytes of overhead per header.
    var maxHeaderSectionSize: Int { self.headerSize + Self.headerOverhead * self.headerCount }
}
