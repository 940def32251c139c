import HTTPWire
import Routing

/// Removes a `client_ip_header` that did not supply the client's address, since backends might trust it.
///
/// Other spellings of the name are always removed: a CDN passes them on from the client.
final class ClientIPHeaderFilter: HTTPFilter {
    private let name: [UInt8]
    private let spellings: HeaderNameSet

    init(name: String) { (self.name, self.spellings) = (Array(name.utf8), HeaderNameSet([name])) }

    var phases: FilterPhases { .extractCredentials }

    func extractCredentials(from request: RequestView, _ context: FilterContext) -> RequestHeadEdit? {
        var range: ByteRange?
        var kept: [UInt8] = []
        for index in 0..<request.parser.headerCount {
            let header: HeaderField = request.parser.header(index)
            let name: UnsafeRawBufferPointer = header.name.slice(of: request.headBytes)
            guard self.spellings.contains(name) else { continue }
            if request.client.isFromClientIPHeader, self.name.withUnsafeBytes({ ASCII.equals(name, lowercase: $0) }) {
                continue
            }
            if let range { kept += request.headBytes[range.end..<header.line.offset] }
            range = ByteRange(from: range?.offset ?? header.line.offset, to: header.line.end)
        }
        return range.map { RequestHeadEdit(range: $0, replacement: kept) }
    }
}
