extension String {
    /// Decodes a buffer that a C function has terminated.
    ///
    /// `String(cString:)` is deprecated for arrays.
    package init(nulTerminated buffer: UnsafePointer<CChar>) { self.init(cString: buffer) }
}
