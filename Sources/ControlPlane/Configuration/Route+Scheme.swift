extension Route {
    /// The scheme of a redirect that changes nothing but the scheme; nil for all other routes.
    ///
    /// Such a route does not match requests that already use this scheme, which it would redirect in a loop.
    package var schemeIfSchemeOnlyRedirect: String? {
        guard case .redirect(let redirect) = self.target, redirect.host == nil, redirect.path == nil,
            !redirect.stripsQuery, redirect.query == nil
        else { return nil }
        return redirect.scheme
    }
}
