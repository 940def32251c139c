import ApusConfiguration
import Base

extension ACMESettings {
    private static let smallProfiles: Set<String> = ["tlsserver", "shortlived"]
    private static let maxNamesInSmallProfile: Int = 25

    /// Warns about the certificates of a `tls` section that Let's Encrypt would never issue, if that is the CA.
    ///
    /// These are warnings because the CA may change its rules.
    func warnAboutRejectedOrders(of tls: Listener.TLS, at field: ConfigurationValue) {
        guard
            [ACMEServer.letsEncrypt, .letsEncryptStaging].contains(where: { $0.directoryURL == acmeServer.directoryURL }
            )
        else { return }
        for order in tls.acmeNames {
            for reason in rejectionReasons(for: order.split(separator: " ").map(String.init)) {
                field.reportWarning("Let's Encrypt rejects \(reason)")
            }
        }
    }

    private func rejectionReasons(for names: [String]) -> [String] {
        var reasons: [String] = []
        for name in names {
            let wildcard: String = "*" + name.drop { $0 != "." }
            if name != wildcard, names.contains(wildcard) {
                reasons.append("'\(name)' in one certificate with '\(wildcard)', which covers it; remove the name")
            }
            if IPAddress(name) != nil, certificateProfile != "shortlived" {
                reasons.append("the address '\(name)' in this profile; set 'certificates.profile: shortlived'")
            }
        }
        if let profile = certificateProfile, Self.smallProfiles.contains(profile),
            names.count > Self.maxNamesInSmallProfile
        {
            reasons.append(
                "more than \(Self.maxNamesInSmallProfile) names per certificate in the profile \(profile); "
                    + "split the list with '\(names[0])'"
            )
        }
        return reasons
    }
}
