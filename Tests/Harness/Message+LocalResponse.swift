extension Message {
    /// The ways in which this differs from the expected locally generated response.
    func mismatches(asLocal status: Int, _ error: String, closes: Bool = false, hasBody: Bool = true) -> [String] {
        let isRight: KeyValuePairs<String, Bool> = [
            "status \(self.status)": self.status == status,
            "proxy-status: \(self["proxy-status"] ?? "")": self["proxy-status"] == "test-node; error=\(error)",
            "connection: \(self["connection"] ?? "")": self["connection"] == (closes ? "close" : nil),
            "no date": self["date"] != nil,
            "content-type: \(self["content-type"] ?? "")": self["content-type"] == "text/plain",
            "a body of \(body.count) bytes": body.isEmpty != hasBody,
            "content-length: 0": self["content-length"] != "0",
        ]
        return isRight.filter { !$0.value }.map(\.key)
    }
}
