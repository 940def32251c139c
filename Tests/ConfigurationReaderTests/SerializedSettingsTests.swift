import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct SerializedSettingsTests {
    @Test(arguments: [0, 127, 128, 20_000])
    func settings_round_trip(length: Int) {
        let text = Setting.text(String(repeating: "x", count: length))
        let list = Setting.list(Array(repeating: "\u{E4}", count: length))
        let all: Setting = ["text": text, "": [list, [:], ["inner": text]], "last": "1"]
        #expect(SerializedSettings(all.settings).settings == all.settings)
    }
}
