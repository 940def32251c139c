"""Visits the site as two users and an anonymous visitor, and prints one line per check: users.py DRIVER DIRECTORY URL"""

import sys

from browser import Browser

DRIVER, WORK, SITE = sys.argv[1:]
ANONYMOUS = "Hello, AnonymousUser"


def expect(name, actual, expected):
    print(f"ok {name}" if actual == expected else f"FAILED {name}: {actual!r}")


def text(browser, path, selector="body"):
    browser.open(SITE + path)
    return browser.run("return document.querySelector(arguments[0])?.textContent.trim()", selector)


def is_hit(browser, path):
    """Whether a repeated request that skips the browser's own cache is a hit."""
    script = "return fetch(arguments[0], {cache: 'no-store'}).then(async (r) => (await r.text(), r.headers.get('cache-status') ?? ''))"
    browser.run(script, path)
    return browser.run(script, path).startswith("apus; hit")


def submit(browser, path, result, **fields):
    """Submits a page's form, and returns the text of the element `result` on the next page."""
    browser.open(SITE + path)
    for name, value in fields.items():
        browser.run("document.getElementById(arguments[0]).value = arguments[1]", f"id_{name}", value)
    browser.click("return document.querySelector('#content input[type=submit]')")
    return browser.until("return document.querySelector(arguments[0])?.textContent", result)[0]


alice, bob, visitor = (Browser(DRIVER, f"{WORK}/{name}") for name in ("alice", "bob", "visitor"))
expect("everyone starts anonymous", {text(browser, "/") for browser in (alice, bob, visitor)}, {ANONYMOUS})
for name, browser in (("alice", alice), ("bob", bob)):
    expect(f"{name} logs in", submit(browser, "/admin/", "#user-tools strong", username=name, password=f"{name}-password"), name)

for name, path in (("a cached page", "/"), ("a page that a user requests first", "/?new")):
    greetings = [text(browser, path) for browser in (alice, bob, visitor) * 2]
    expect(f"{name} greets each of them", greetings, ["Hello, alice", "Hello, bob", ANONYMOUS] * 2)
    expect(f"{name} is a hit only for the visitor", [is_hit(browser, path) for browser in (alice, bob, visitor)], [False, False, True])
expect("a style sheet is a hit for the visitor", is_hit(visitor, "/static/admin/css/base.css"), True)
names = [text(browser, "/admin/", "#user-tools strong") for browser in (alice, bob, visitor)]
expect("the admin shows each user's name, and none to the visitor", names, ["alice", "bob", None])

GROUPS = ("/admin/auth/group/", "#result_list tbody th")
before = text(bob, *GROUPS)
expect("alice adds a group", submit(alice, "/admin/auth/group/add/", ".success a", name="editors"), "editors")
expect("bob sees it at once, and the visitor does not", [before, text(bob, *GROUPS), text(visitor, *GROUPS)], [None, "editors", None])

alice.click("return document.querySelector('#logout-form button, a[href$=\"/logout/\"]')")
alice.until("return document.title.startsWith('Logged out')")
expect("alice logs out, and bob stays", [text(alice, "/"), text(alice, *GROUPS), text(bob, "/")], [ANONYMOUS, None, "Hello, bob"])
for browser in (alice, bob, visitor):
    browser.close()
