import Cryptography
import NIOSSL

/// What is about to expire, in words for the log.
enum ExpiryNotice {
    /// Seconds before the end, at most: by then whoever renews a certificate of three months has done so twice over.
    private static let longest = 14 * 86_400

    /// The notice for something that is good from one time until another; nil while there is time, and once it is over.
    ///
    /// Times are in seconds since 1970. What lives shortly is renewed shortly before its end.
    static func text(_ name: String, from begin: Int, to end: Int, at now: Int) -> String? {
        guard begin <= now, now <= end, end - now < min(self.longest, (end - begin) / 5) else { return nil }
        return "\(name) expires on \(CalendarDay.text(end)); renew it"
    }

    static func texts(_ path: String, _ certificates: [NIOSSLCertificate], at now: Int) -> [String] {
        certificates.indices.compactMap { index in
            let (begin, end) = (Int(certificates[index].notValidBefore), Int(certificates[index].notValidAfter))
            return self.text(certificates.name(of: index, in: path), from: begin, to: end, at: now)
        }
    }
}

extension [NIOSSLCertificate] {
    /// What a certificate of a file is called in messages; the first needs no number.
    func name(of index: Int, in path: String) -> String {
        index == 0 ? path : "\(path): certificate \(index + 1) of \(self.count) (\(self[index].title))"
    }
}

extension NIOSSLCertificate {
    /// Its common name, or the first that it has, for messages.
    var title: String {
        let names = self.subjectName
        return (names.last { $0.type == .commonName } ?? names.first).map { String($0.value.prefix(100)) } ?? "no name"
    }
}

extension RevocationLists.Authority {
    /// The notice for its lists.
    func notice(_ path: String, at now: Int) -> String? {
        guard let end = self.end, end < .max else { return nil }
        return ExpiryNotice.text("\(path): the list of \(self.name)", from: self.begin, to: end, at: now)
    }
}
