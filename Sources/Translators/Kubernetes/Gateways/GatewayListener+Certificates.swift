import ApusConfiguration

extension [GatewayListener] {
    /// The distinct certificates of the Gateway listeners on one port, each with the SNI names that select it.
    ///
    /// An SNI name selects the most specific listener, then that listener's certificate for the name, or else its first
    /// certificate.
    var certificatesBySNI: [InMemoryCertificate] {
        var all: [InMemoryCertificate] = []
        for listener in self where listener.canServe {
            let narrower = map(\.host).filter { !$0.covers(listener.host) }
            var own = listener.certificates
            for index in own.indices {
                own[index].hosts = own[index].hosts.compactMap(listener.host.sniName).filter { name in
                    !narrower.contains { $0.covers(GatewayHostnamePattern(name)) }
                }
            }
            guard !own.isEmpty else { continue }
            let remainingNames = String(listener.host.hostname.trimmingPrefix("*"))
            if listener.host.matchesAllHosts {
                own[0].isFallback = true
            } else if !own.contains(where: { $0.hosts.contains(remainingNames) }) {
                own[0].hosts.append(remainingNames)
            }
            for certificate in own where certificate.isFallback || !certificate.hosts.isEmpty {
                if let index = all.firstIndex(where: { $0.name == certificate.name }) {
                    all[index].hosts += certificate.hosts
                    if certificate.isFallback { all[index].isFallback = true }
                } else {
                    all.append(certificate)
                }
            }
        }
        return all
    }
}

extension GatewayHostnamePattern {
    /// Returns the narrower of this listener hostname and a certificate's DNS name, or nil if neither covers the other.
    fileprivate func sniName(coveredBy certificateName: String) -> String? {
        if covers(GatewayHostnamePattern(certificateName)) { return certificateName }
        // A wildcard in a certificate stands for exactly one label.
        return certificateName == "*\(hostname.drop { $0 != "." })" ? hostname : nil
    }
}
