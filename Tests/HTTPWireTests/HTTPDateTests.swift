import HTTPWire
import Testing

struct HTTPDateTests {
    @Test(arguments: ["Sun, 06 Nov 1994 08:49:37 GMT", "SUNDAY, 06-NOV-94 08:49:37 gmt", "Sun Nov  6 08:49:37 1994"])
    func standardFormats(text: String) { #expect(HTTPDate.parse(text.utf8, isStrict: true) == 784_111_777) }

    @Test(arguments: ["Sun, 6 Nov 1994 8:49:37 GMT", "Sun,  06-Nov-1994 08:49:37 GMT"])
    func deviationsAreLenientOnly(text: String) {
        #expect(HTTPDate.parse(text.utf8) == 784_111_777 && HTTPDate.parse(text.utf8, isStrict: true) == nil)
    }

    @Test(arguments: [
        "", "0", "2026-12-22T19:43:03Z", "Sun, 06 Nov 1994 08:49:37 UTC", "Sun, 32 Nov 1994 08:49:37 GMT",
        "Sun, 06 Nov 1994 24:49:37 GMT", "Sun, 06 Nov 9223372036854775807 08:49:37 GMT",
    ])
    func invalidDates(text: String) { #expect(HTTPDate.parse(text.utf8) == nil) }
}
