"""Opens addresses in Chromium as a person would, one after the other, and signs in where they lead to a form. Prints the address and the
text of the page that comes of each.

usage: visit.py PORT_OF_CHROMEDRIVER FOLDER NAME PASSWORD ADDRESS...
"""

import sys

from browser import Browser

# What a page wants: nothing any more, a name and a password, or a button pressed. A page whose button was pressed wants nothing until it
# has gone.
WANTED = """
const shown = document.getElementById("shown")?.innerText
if (shown) return [location.href, shown]
const button = document.querySelector("form button, form input[type=submit]")
if (!button || document.readyState !== "complete" || window.isPressed) return null
return document.querySelector("form input[type=password]") ? "password" : "button"
"""
FILL = """
for (const [type, value] of [["text", arguments[0]], ["password", arguments[1]]])
    document.querySelector(`form input[type=${type}]`).value = value
"""
PRESS = 'window.isPressed = true; return document.querySelector("form button, form input[type=submit]")'


def visit(browser, address, name, password):
    browser.open(address)
    return follow(browser, name, password)


def follow(browser, name, password):
    """Fills in the forms that come; returns the address and the text of the last page."""
    while (wanted := browser.until(WANTED)[0]) in ("button", "password"):
        if wanted == "password":
            browser.run(FILL, name, password)
        browser.click(PRESS)
    return wanted or [browser.run("return location.href"), browser.run("return document.body.innerText")]


def main(port, folder, name, password, *addresses):
    # The checks' certificates are not among those that Chromium trusts.
    browser = Browser(port, folder, "--ignore-certificate-errors")
    try:
        for address in addresses:
            print(*visit(browser, address, name, password), sep="\n")
    finally:
        browser.close()


if __name__ == "__main__":
    if len(sys.argv) < 6:
        sys.exit(__doc__)
    main(*sys.argv[1:])
