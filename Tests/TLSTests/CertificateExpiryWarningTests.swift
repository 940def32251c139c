import Testing

@testable import TLS

@Suite struct CertificateExpiryWarningTests {
    private static let day = 86_400

    @Test func a_long_lived_certificate_warns_two_weeks_before_expiry() {
        func text(_ daysLeft: Int, of days: Int) -> String? {
            CertificateExpiryWarning.message(
                for: "/a.pem",
                validFrom: 0,
                validUntil: days * Self.day,
                at: (days - daysLeft) * Self.day
            )
        }
        #expect(text(15, of: 90) == nil && text(14, of: 90) == nil)
        #expect(text(13, of: 90) == "/a.pem expires on 1970-04-01 00:00 UTC; renew it")
        // A ten-day certificate is renewed with a third left, so the warning comes only after that.
        #expect(text(3, of: 10) == nil && text(1, of: 10) != nil)
        #expect(text(0, of: 90) != nil && text(-1, of: 90) == nil)
    }
}
