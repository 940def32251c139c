#!/usr/bin/env python3
"""Lists all that is in a Debian package or a container image of Apus, with versions and licences (SPDX 2.3).

  Packaging/contents.py FILE [--build DIR]

FILE      such as apus_1.2.0_amd64.deb, or an image as `docker save` writes it
--build   where the program of a package was built, which tells the versions of the Swift packages; default .build
"""

import argparse
import datetime
import hashlib
import io
import json
import pathlib
import re
import subprocess
import sys
import tarfile
import urllib.parse

ROOT = pathlib.Path(__file__).resolve().parent.parent
COPYRIGHT = "usr/share/doc/{}/copyright"
STATUS = "var/lib/dpkg/status.d/"
# The licences that debian/copyright calls otherwise than SPDX does.
NAMES = {"Apache-2.0 with Swift exception": "Apache-2.0 WITH Swift-exception"}


def stanzas(text):
    """The paragraphs of a file of Debian's form as dictionaries; lines that go on stay apart."""
    for paragraph in re.split(r"\n{2,}", text.strip("\n")):
        fields = re.findall(r"^([\w-]+):[ \t]*(.*(?:\n[ \t].*)*)", paragraph, re.MULTILINE)
        yield {name: re.sub(r"\n[ \t]+", "\n", value) for name, value in fields}


def identifier(text):
    """A text as SPDX allows it in a name of its own."""
    return re.sub(r"[^A-Za-z0-9.-]+", "-", text)


def entry(name, version, licence, copyright_text="NOASSERTION", **others):
    """What SPDX says of a package."""
    return {
        "SPDXID": f"SPDXRef-{identifier(name)}",
        "name": name,
        "versionInfo": version,
        "downloadLocation": "NOASSERTION",
        "filesAnalyzed": False,
        "licenseConcluded": licence,
        "licenseDeclared": licence,
        "copyrightText": copyright_text,
        **others,
    }


def place(kind, name, version, **qualifiers):
    """The name by which scanners for known weaknesses find a package."""
    query = "?" + urllib.parse.urlencode(qualifiers) if qualifiers else ""
    locator = f"pkg:{kind}/{name}@{urllib.parse.quote(version, safe='')}{query}"
    reference = {"referenceCategory": "PACKAGE-MANAGER", "referenceType": "purl", "referenceLocator": locator}
    return {"externalRefs": [reference]}


def compiled(copyright_text, build):
    """The Swift packages and the runtime that are linked into the program."""
    state = json.loads((build / "workspace-state.json").read_text())["object"]["dependencies"]
    sources = {item["subpath"]: item for item in state}
    parts = {}
    for stanza in stanzas(copyright_text):
        match = re.match(r"\.build/checkouts/([^/]+)/|usr/lib/(swift)_static/", stanza.get("Files", ""))
        if match:
            licences, holders = parts.setdefault(match[1] or match[2], ({}, {}))
            name = stanza["License"].partition("\n")[0]
            licences[NAMES.get(name, name)] = None
            holders.update(dict.fromkeys(stanza["Copyright"].split("\n")))
    for name, (licences, holders) in parts.items():
        said = " AND ".join(licences), "\n".join(holders)
        if name == "swift":
            version = re.search(r"Swift version (\S+)", subprocess.check_output(["swift", "--version"], text=True))[1]
            yield entry(name, version, *said, **place("github", "swiftlang/swift", f"swift-{version}-RELEASE"))
            continue
        version = sources[name]["state"]["checkoutState"]["version"]
        url = sources[name]["packageRef"]["location"].removesuffix(".git")
        known = place("swift", url.partition("://")[2], version)
        yield entry(name, version, *said, **known) | {"downloadLocation": f"git+{url}@{version}"}


def archives(copyright_text, control):
    """Debian's libraries that are linked into the program."""
    for name, version in re.findall(r"(\S+) \(= ([^)]+)\)", control.get("Built-Using", "")):
        said = next(stanza for stanza in stanzas(copyright_text) if stanza.get("Files") == f"usr/lib/*/lib{name}*.a")
        licence = said["License"].partition("\n")[0]
        yield entry(name, version, licence, said["Copyright"], **place("deb", f"debian/{name}", version, arch="source"))


def of_package(package, build):
    """What is in a package of Debian: its name, the time when it was made, the entry for it, and those for its parts."""
    control = next(stanzas(subprocess.check_output(["dpkg-deb", "--field", package], text=True)))
    with tarfile.open(fileobj=io.BytesIO(subprocess.check_output(["dpkg-deb", "--fsys-tarfile", package]))) as files:
        own = files.extractfile("./" + COPYRIGHT.format("apus")).read().decode()
        made = files.getmember("./usr/bin/apus").mtime
    holder = next(stanza["Copyright"] for stanza in stanzas(own) if stanza.get("Files") == "*")
    name = f"apus-{control['Version']}-{control['Architecture']}"
    return name, made, entry("apus", control["Version"], "Apache-2.0", holder), [*compiled(own, build), *archives(own, control)], []


def image_files(archive, layers):
    """The files of an image that tell which packages of Debian it has, and their licences."""
    for layer in layers:
        with tarfile.open(fileobj=archive.extractfile(layer)) as files:
            for file in files:
                if file.isfile() and (file.name.startswith(STATUS) or file.name.endswith("/copyright")):
                    yield file.name, files.extractfile(file).read().decode(errors="replace")


def of_image(image):
    """The same of an image, and the texts of the licences."""
    with tarfile.open(image) as archive:
        manifest = json.load(archive.extractfile("manifest.json"))[0]
        made = json.load(archive.extractfile(manifest["Config"]))["created"]
        files = dict(image_files(archive, manifest["Layers"]))
    parts, texts = [], []
    for file in sorted(files):
        if file.startswith(STATUS):
            status = next(stanzas(files[file]))
            package, version = status["Package"], status["Version"]
            licence = f"LicenseRef-{identifier(package)}"
            known = {} if package == "apus" else place("deb", f"debian/{package}", version, arch=status["Architecture"])
            parts.append(entry(package, version, licence, **known))
            texts.append({"licenseId": licence, "name": package, "extractedText": files[COPYRIGHT.format(package)]})
    name = manifest["RepoTags"][0]
    whole = entry("image", name.rpartition(":")[2], "NOASSERTION")
    return name, datetime.datetime.fromisoformat(made[:19] + "+00:00").timestamp(), whole, parts, texts


def document(file, build):
    """The whole list."""
    name, made, whole, parts, texts = of_package(file, build) if file.suffix == ".deb" else of_image(file)
    digest = hashlib.sha256(file.read_bytes()).hexdigest()
    whole |= {"packageFileName": file.name, "checksums": [{"algorithm": "SHA256", "checksumValue": digest}]}
    relations = [("SPDXRef-DOCUMENT", "DESCRIBES", whole)] + [(whole["SPDXID"], "CONTAINS", part) for part in parts]
    return {
        "spdxVersion": "SPDX-2.3",
        "dataLicense": "CC0-1.0",
        "SPDXID": "SPDXRef-DOCUMENT",
        "name": name,
        "documentNamespace": f"https://spdx.org/spdxdocs/{identifier(name)}-{digest}",
        "creationInfo": {
            "created": f"{datetime.datetime.fromtimestamp(made, datetime.timezone.utc):%Y-%m-%dT%H:%M:%SZ}",
            "creators": ["Tool: apus-contents"],
        },
        "packages": [whole, *parts],
        "relationships": [
            {"spdxElementId": one, "relationshipType": kind, "relatedSpdxElement": other["SPDXID"]}
            for one, kind, other in relations
        ],
        "hasExtractedLicensingInfos": texts,
    }


def main():
    """Prints the list."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("file", type=pathlib.Path)
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / ".build")
    options = parser.parse_args()
    if options.file.suffix == ".deb" and not (options.build / "workspace-state.json").exists():
        sys.exit(f"error: {options.build} does not tell what was compiled: build the program, or run swift package resolve")
    json.dump(document(options.file, options.build), sys.stdout, indent=2)
    print()


main()
