import Base
import HTTPWire
import Routing

/// A kind of request that a third-party page or an embedded image can make a victim's browser send, as in CSRF.
///
/// Any client can fake the headers that identify these requests, so they grant no exemption. Instead, each kind is
/// counted and banned apart from the client's other requests. The raw values are part of stored ban subjects.
enum CSRFProneRequestKind: UInt64, CaseIterable {
    case image = 1
    case crossSiteNavigation = 2
    case crossSiteResource = 3

    /// Classifies a request head, which may be malformed.
    init?(head: UnsafeRawBufferPointer) {
        self.init(isGetOrHead: head.starts(with: "GET ".utf8) || head.starts(with: "HEAD ".utf8)) { name in
            HeaderLines(head).first { $0.isNamed(name) }?.value
        }
    }

    init?(_ request: RequestView) {
        let method = request.parser.request.method
        self.init(isGetOrHead: method == .get || method == .head) { request.rawHeader($0) }
    }

    private init?(isGetOrHead: Bool, header: (StaticString) -> UnsafeRawBufferPointer?) {
        // Browsers send Origin with every method except GET and HEAD, so a request without it was not forged by a
        // website.
        guard isGetOrHead || header("origin") != nil else { return nil }
        guard let site = header("sec-fetch-site") else {
            // Browsers send no Sec-Fetch-* headers over plain HTTP, so recognize an image request by an Accept header
            // that starts with `image/`.
            guard isGetOrHead, let accept = header("accept"), accept.starts(with: "image/".utf8)
            else { return nil }
            self = .image
            return
        }
        let destination = header("sec-fetch-dest")
        if site.elementsEqual("cross-site".utf8) {
            self = destination?.elementsEqual("document".utf8) == true ? .crossSiteNavigation : .crossSiteResource
        } else if isGetOrHead, destination?.elementsEqual("image".utf8) == true {
            self = .image
        } else {
            return nil
        }
    }

    var displayName: String {
        switch self {
        case .image: "image requests"
        case .crossSiteNavigation: "cross-site navigations"
        case .crossSiteResource: "cross-site subresource requests"
        }
    }

    /// Derives a separate ban subject for this kind of request, so that a ban on it does not block the client's other
    /// requests.
    func banSubject(of client: BanSubject) -> BanSubject {
        let (high, low): (UInt64, UInt64) =
            switch client {
            case .network(let network): (network.address.high, network.address.low)
            case .key(let hash): (.max, hash)
            }
        return .key(HashMixer.combine(HashMixer.combine(self.rawValue, high), low))
    }
}

extension BanSubject {
    /// The separate ban targets that block only this client's image or cross-site requests, which another site could trigger.
    package var forgeableRequestSubjects: [BanSubject] { CSRFProneRequestKind.allCases.map { $0.banSubject(of: self) } }
}

extension RequestView {
    /// The first value that the client sent for a lowercase header name.
    func rawHeader(_ name: StaticString) -> UnsafeRawBufferPointer? {
        let name = UnsafeRawBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount)
        return self.parser.firstHeaderIndex(named: name, in: self.headBytes).map {
            self.parser.header($0).value.slice(of: self.headBytes)
        }
    }
}
