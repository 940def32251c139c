"""Generates containers with Traefik labels, and requests for them."""

import base64
import hashlib
from random import Random
from typing import NamedTuple

from engine import Labels

TLS_ENTRY_POINT = "websecure"
ENTRY_POINTS = ["web", "inside", TLS_ENTRY_POINT]
HOST_RULES = ["Host(`a.test`)"] * 4 + ["Host(`b.test`)", "(Host(`a.test`) || Host(`b.test`))", r"HostRegexp(`^[ac]\.test$`)", ""]
PATH_RULES = [""] * 4 + [
    "PathPrefix(`/api`)", "PathPrefix(`/api/v1`)", "PathPrefix(`/docs/`)", "Path(`/api/v1`)", "PathRegexp(`/x$`)", "!PathPrefix(`/api`)",
    "(Path(`/`) || PathPrefix(`/api`))",
]
OTHER_RULES = [""] * 12 + [
    "Method(`POST`)", "!Method(`POST`)", "Header(`X-Beta`, `yes`)", "!Header(`X-Beta`, `yes`)", "Query(`v`, `2`)", "ClientIP(`127.0.0.2`)",
    "!Query(`v`, `2`)",
]
PATHS = ["/", "/x", "/api", "/api/", "/api/x", "/api/v1", "/api/v1/x", "/docs/", "/docs/x"]
# The manual documents that PathPrefix and stripprefix match whole segments, so only access control is compared for these paths.
PARTIAL_SEGMENTS = ["/api.php", "/api/v10", "/docs"]
AUTH_AFTER_CHANGES = ["strip,login", "add,login", "strip,add,login", "strip,login,add", "add,strip,login", "anonymous,login"]
AUTH_AFTER_CHANGES += [f"{change},{auth}" for change in ("proto", "port", "noaddress") for auth in ("login", "trusting")]
# No listener is named "https", so Apus serves that entry point on the default listener.
HTTPS_OPTIONS = [
    {"tls": "true"}, {"entrypoints": "https"}, {"tls": "true", "entrypoints": "https"}, {"tls": "true", "entrypoints": ""},
    *[{"tls": "true", "entrypoints": TLS_ENTRY_POINT}] * 4,
]
# Only Traefik knows gate@file, which denies every client.
FILE_PROVIDER = {"http": {"middlewares": {"gate": {"ipAllowList": {"sourceRange": ["192.0.2.0/24"]}}}}}


class Request(NamedTuple):
    entry_point: str
    client: str
    method: str
    path: str
    query: str
    headers: list[tuple[str, str]]


def middlewares(auth_port: int) -> Labels:
    digest = base64.b64encode(hashlib.sha1(b"secret").digest()).decode()
    return {f"middlewares.{key}": value for key, value in {
        "ann.basicauth.users": "ann:{SHA}" + digest,
        "bob.basicauth.users": "bob:{SHA}" + digest,
        "office.ipallowlist.sourcerange": "127.0.0.2/32",
        "login.forwardauth.address": f"http://localhost:{auth_port}/verify",
        "login.forwardauth.maxResponseBodySize": "8192",
        "trusting.forwardauth.address": f"http://localhost:{auth_port}/verify",
        "trusting.forwardauth.trustForwardHeader": "true",
        "proto.headers.customrequestheaders.X-Forwarded-Proto": "https",
        "port.headers.customrequestheaders.X-Forwarded-Port": "443",
        "noaddress.headers.customrequestheaders.X-Real-IP": "",
        "strip.stripprefix.prefixes": "/api,/docs",
        "add.addprefix.prefix": "/base",
        "frame.headers.framedeny": "true",
        "secure.redirectscheme.scheme": "https",
        "anonymous.headers.customrequestheaders.Cookie": "session=0",
        "staff.chain.middlewares": "office,ann",
    }.items()}


def containers(random: Random) -> dict[str, Labels]:
    result: dict[str, Labels] = {}
    priorities: set[int] = set()
    for number in range(random.randint(2, 6)):
        rule = " && ".join(filter(None, map(random.choice, (HOST_RULES, PATH_RULES, OTHER_RULES)))) or "PathPrefix(`/`)"
        priority = random.choice([0, random.randint(-10, 100)])
        # Traefik does not define the order of equal priorities.
        if (priority or len(rule)) in priorities:
            continue
        priorities.add(priority or len(rule))
        names = ["ann", "bob", "office", "login@docker", "strip", "add", "frame", "secure", "staff"]
        options = {
            "rule": rule, "priority": str(priority or ""), "middlewares": ",".join(random.sample(names, random.choice([0, 0, 1, 1, 2, 3]))),
            "entrypoints": random.choice([*["web"] * 2, *["web,inside"] * 2, "inside", "", *["web,websecure"] * 2, "websecure"]),
        }
        if random.random() < 0.2:
            options["middlewares"] = random.choice(AUTH_AFTER_CHANGES)
        elif random.random() < 0.15:
            options["middlewares"] = random.choice(["gate@file", "gate@file", "undefined"])
        elif random.random() < 0.35:
            # Redirects and allow lists are left out, because their responses from Apus do not name the router.
            options |= random.choice(HTTPS_OPTIONS) | {"middlewares": random.choice(["", "", "ann", "bob", "strip"])}
        labels = result.setdefault(f"site{random.randrange(4)}", {})
        labels |= {f"routers.r{number}.{key}": value for key, value in options.items() if value}
        # This middleware names the router in responses.
        labels[f"middlewares.r{number}.headers.customresponseheaders.Router"] = f"r{number}"
        labels[f"routers.r{number}.middlewares"] = f"r{number},{options['middlewares']}".rstrip(",")
        if options["middlewares"] == "gate@file":
            # An open router of the same container serves both schemes with a lower priority.
            name = f"open{number}"
            fallback = {"rule": rule, "priority": str(-20 - number), "entrypoints": "web,websecure", "middlewares": name}
            labels |= {f"routers.{name}.{key}": value for key, value in fallback.items()}
            labels[f"middlewares.{name}.headers.customresponseheaders.Router"] = name
    return result


def is_https_router(labels: Labels, router: str) -> bool:
    return f"routers.{router}.tls" in labels or labels.get(f"routers.{router}.entrypoints") == "https"


def may_respond_without_tls(labels: Labels, router: str, status: int) -> bool:
    """Whether a response on the TLS listener may come from a router without `tls`. Redirects and 403 responses name no router."""
    names = [key.split(".")[1] for key in labels if key.endswith(".rule")]
    causes = {307: {"secure"}, 403: {"office", "staff"}}.get(status, set())
    return any(
        name == router or not router and causes.intersection(labels[f"routers.{name}.middlewares"].split(","))
        for name in names if f"routers.{name}.tls" not in labels
    )


def request(random: Random) -> Request:
    credentials = base64.b64encode(random.choice([b"ann:secret", b"bob:secret"])).decode()
    optional = [("Authorization", f"Basic {credentials}"), ("Cookie", "session=1"), ("X-Beta", "no"), ("X-Beta", "yes")]
    headers = [("Host", random.choice(["a.test", "a.test", "A.test:80", "b.test", "c.test"]))]
    return Request(
        random.choice(ENTRY_POINTS), random.choice(["127.0.0.1", "127.0.0.2"]), random.choice(["GET", "POST"]),
        random.choice(PATHS + PARTIAL_SEGMENTS), random.choice(["", "?v=2", "?v=1&v=2"]),
        headers + [header for header in optional if random.random() < 0.4],
    )
