#!/usr/bin/env python3
"""Writes debian/copyright, which names the licences of all that is linked into the program.

  Packaging/copyright.py [--check] [--checkouts DIR]

--check       writes nothing, and fails when the file is not what would be written
--checkouts   the sources of the packages that Apus depends on; default .build/checkouts, where a build leaves them
"""

import argparse
import difflib
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
FILE = ROOT / "debian/copyright"
PLACE = ".build/checkouts"
SOURCES = {".c", ".cc", ".h", ".inc", ".S", ".swift"}
SWIFT_EXCEPTION = "Apache-2.0 with Swift exception"

# How the licences begin that ask for their text to go with a program.
NOTICES = {
    "MIT": "Permission is hereby granted, free of charge",
    "BSD-3-Clause": "Redistribution and use in source and binary forms",
    "ISC": "Permission to use, copy, modify,",
}

HEAD = """\
Format: https://www.debian.org/doc/packaging-manuals/copyright-format/1.0/
Upstream-Name: apus
Comment: Packaging/copyright.py writes this file. Below .build/checkouts and
 usr/lib are the sources and libraries that are linked into the program: Swift
 packages, the Swift runtime, and Debian's libraries for HTTP/3.

Files: *
Copyright: 2026 The Apus authors
License: Apache-2.0

Files: usr/lib/swift_static/*
Copyright: Apple Inc. and the Swift project authors
License: Apache-2.0 with Swift exception
"""

# Debian's libraries whose archives are linked in, and the packages that have them.
ARCHIVES = {"nghttp3": "libnghttp3-dev", "ngtcp2": "libngtcp2-dev"}

TAIL = """\
License: Apache-2.0
 On Debian systems the text of the Apache License, version 2.0, is in
 /usr/share/common-licenses/Apache-2.0.

License: Apache-2.0 with Swift exception
 The Apache License, version 2.0, with this exception:
 .
{exception}
 .
 On Debian systems the text of the Apache License, version 2.0, is in
 /usr/share/common-licenses/Apache-2.0.
"""


def linked(checkouts):
    """The names of all packages that the program needs, and that these need in turn."""
    own = (ROOT / "Package.swift").read_text().partition("\n    targets: [")[0]
    waiting, found = [own], set()
    while waiting:
        for name in re.findall(r'(?:url: "https://github.com/[^/"]+/|path: "\.\./)([\w-]+)', waiting.pop()):
            manifest = checkouts / name / "Package.swift"
            if name not in found and manifest.exists():
                found.add(name)
                waiting.append(manifest.read_text())
    return sorted(found)


def indented(text):
    """A text as it stands in a field."""
    lines = [line.rstrip() for line in text.strip("\n").splitlines()]
    return "\n".join(f" {line}" if line else " ." for line in lines)


def comment(line):
    """What a line says without the signs of a comment; None for one of code."""
    match = re.match(r"\s*(?://+|/?\*+/?|#)?\s?(.*?)\s*(?:\*/)?$", line)
    return match[1] if re.match(r"\s*(//|/?\*|#|$)", line) else None


def notice(text, start):
    """The licence around a place in a text, from its copyright on, or all of a text that is no source."""
    lines = text.splitlines()
    middle = text.count("\n", 0, start)
    first = max((number for number in range(middle) if "opyright" in lines[number]), default=middle)
    said = []
    for line in lines[first:]:
        words = comment(line)
        if words is None or "*/" in line:
            break
        said.append(words)
    return "\n".join(said)


def holders(text):
    """Who has the copyright of a file, without years."""
    for line in re.findall(r"Copyright (?:\([cC]\) ?)?(.*)", text[:4096]):
        name = re.sub(r"^(YEARS|[\d\s,-])+", "", re.sub(r"All rights reserved\.?", "", line, flags=re.IGNORECASE))
        name = re.sub(r"\s*<.*>|^by |\*/$", "", name).strip(" ,*")
        name = name if name.endswith(("Inc.", "Ltd.")) else name.rstrip(".")
        if re.match(r"[A-Z]|the ", name):
            yield name


def stanzas(package):
    """What there is to say about one package."""
    own, others = set(), {}
    for file in sorted((package / "Sources").rglob("*")):
        if not file.is_file() or (file.suffix not in SOURCES and file.name != "LICENSE"):
            continue
        text = file.read_text(errors="replace")
        licences = [(name, text.find(words)) for name, words in NOTICES.items() if words in text]
        for name, start in licences:
            said = text if file.name == "LICENSE" else notice(text, start)
            place = file.parent / "*" if file.name == "LICENSE" else file
            others.setdefault((name, said.strip("\n")), []).append(place.relative_to(package))
        if not licences:
            own.update(holders(text))
    licence = (package / "LICENSE.txt").read_text()
    yield f"Files: {PLACE}/{package.name}/*"
    yield "Copyright: " + "\n ".join(sorted(own, key=str.lower))
    yield "License: " + (SWIFT_EXCEPTION if "Runtime Library Exception" in licence else "Apache-2.0")
    file = package / "NOTICE.txt"
    if file.exists():
        yield "Comment: Its NOTICE.txt says:\n .\n" + indented(file.read_text())
    for (name, said), files in sorted(others.items(), key=lambda item: str(item[1])):
        yield ""
        yield "Files: " + "\n ".join(f"{PLACE}/{package.name}/{file}" for file in files)
        lines = [line.strip() for line in said.splitlines() if re.match(r"\s*Copyright ", line)]
        yield "Copyright: " + "\n ".join(re.sub(r"^Copyright (\([cC]\) )?", "", line) for line in lines)
        yield f"License: {name}\n{indented(said)}"


def archive(name, package):
    """What there is to say about one of Debian's libraries; its years and its release do not matter."""
    text = pathlib.Path(f"/usr/include/{name}/{name}.h").read_text()
    said = re.sub(r"(?m)^Copyright .*\n+", "", notice(text, text.index(NOTICES["MIT"])))
    names = "\n ".join(re.findall(r"Copyright \(c\) [\d-]+ (.*)", text))
    return f"Files: usr/lib/*/lib{name}*.a\nCopyright: {names}\nComment: From {package}.\nLicense: MIT\n{indented(said)}\n"


def main():
    """Writes or compares."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--check", action="store_true")
    parser.add_argument("--checkouts", type=pathlib.Path, default=ROOT / PLACE)
    options = parser.parse_args()
    packages = linked(options.checkouts)
    if not packages:
        sys.exit(f"error: {options.checkouts} has no packages: build the program, or run swift package resolve")
    exception = (options.checkouts / "swift-collections/LICENSE.txt").read_text().partition("Exception to the")[2]
    exception = "\n".join(line.strip() for line in exception.splitlines()[1:]).strip("\n")
    parts = [HEAD] + [archive(*library) for library in ARCHIVES.items()]
    parts += ["\n".join(stanzas(options.checkouts / name)) + "\n" for name in packages]
    text = "\n".join(parts + [TAIL.format(exception=indented(exception))])
    if not options.check:
        FILE.write_text(text)
    elif FILE.read_text() != text:
        sys.stderr.writelines(difflib.unified_diff(FILE.read_text().splitlines(True), text.splitlines(True), "is", "should be"))
        sys.exit("error: debian/copyright does not fit what is linked in: run Packaging/copyright.py")


main()
