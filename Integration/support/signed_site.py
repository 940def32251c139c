"""A site in Django that shows who it takes its client for, and a provider of OpenID Connect, which is django-oauth-toolkit.

usage: signed_site.py prepare NAME PASSWORD           makes the database with a user
       gunicorn --pythonpath SUPPORT signed_site:site

SITE_FOLDER in the environment names the folder of the database and of the provider's key. The file `grants` there gets a line for
each request for tokens. SITE_PROVIDER and SITE_ORIGIN replace the URLs of the provider and of the site.
"""

import os
import sys
from pathlib import Path

import django
from django.conf import settings
from django.core.management import call_command
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse, StreamingHttpResponse
from django.utils.html import escape

FOLDER = Path(os.environ["SITE_FOLDER"])
PROVIDER = os.environ.get("SITE_PROVIDER", "https://login.example.com")
# The addresses at which clients of the provider get what it tells of a user.
SITES = [os.environ.get("SITE_ORIGIN", "https://site.example.com"), "https://auth.example.com"]
PAGE = "http://localhost:3000/page"
FORM = "<form method=post>{% csrf_token %}{{ form }}<button>Sign in</button></form>"


def token_lifetime(request):
    """The first tokens of Apus run out soon, so that each session has one refresh."""
    return 4 if request.client.client_id == "apus" and request.grant_type == "authorization_code" else 3600


settings.configure(
    SECRET_KEY="for checks alone",
    ALLOWED_HOSTS=["*"],
    ROOT_URLCONF=__name__,
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": FOLDER / "site.db"}},
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "django.contrib.sessions", "oauth2_provider"],
    MIDDLEWARE=[
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
        f"{__name__}.ProxiedUser",
    ],
    AUTHENTICATION_BACKENDS=["django.contrib.auth.backends.ModelBackend", "django.contrib.auth.backends.RemoteUserBackend"],
    TEMPLATES=[
        {
            "BACKEND": "django.template.backends.django.DjangoTemplates",
            "OPTIONS": {"loaders": [("django.template.loaders.locmem.Loader", {"registration/login.html": FORM})]},
        }
    ],
    LOGIN_URL="/login/",
    OAUTH2_PROVIDER={
        "OIDC_ENABLED": True,
        "OIDC_ISS_ENDPOINT": PROVIDER,
        "OIDC_RSA_PRIVATE_KEY": (FOLDER / "provider.key").read_text(),
        "OAUTH2_VALIDATOR_CLASS": f"{__name__}.Claims",
        "SCOPES": {"openid": "who you are", "profile": "your name", "email": "your address"},
        "PKCE_REQUIRED": lambda client: client == "apus",
        "ACCESS_TOKEN_EXPIRE_SECONDS": token_lifetime,
        # A refresh token that is used twice ends its session.
        "REFRESH_TOKEN_REUSE_PROTECTION": True,
        "COMPLIANT_BCP_RFC9700_AUTHZ_RESPONSE_ISS": True,
        "OIDC_RP_INITIATED_LOGOUT_ENABLED": True,
        "OIDC_RP_INITIATED_LOGOUT_ALWAYS_PROMPT": False,
    },
)
django.setup()

# These need the settings.
from django.contrib.auth.middleware import RemoteUserMiddleware  # noqa: E402
from django.contrib.auth.models import User  # noqa: E402
from django.contrib.auth.views import LoginView  # noqa: E402
from django.urls import include, path, re_path  # noqa: E402
from oauth2_provider.models import Application  # noqa: E402
from oauth2_provider.oauth2_validators import OAuth2Validator  # noqa: E402


class ProxiedUser(RemoteUserMiddleware):
    """Signs in whom a proxy names, as Django's manual has it."""

    header = "HTTP_REMOTE_USER"


class Claims(OAuth2Validator):
    """What tokens say of a user, with roles where Keycloak has them."""

    oidc_claim_scope = None

    def get_additional_claims(self, request):
        user = request.user
        return {
            "sub": user.username,
            "email": user.email,
            "email_verified": True,
            "realm_access": {"roles": ["reader", "writer"]},
            "groups": ["ops", "refreshed"] if request.grant_type == "refresh_token" else ["ops"],
        }

    def validate_grant_type(self, client_id, grant_type, *arguments, **named):
        with open(FOLDER / "grants", "a") as file:
            print(grant_type, file=file)
        return super().validate_grant_type(client_id, grant_type, *arguments, **named)


def told(request):
    """What a request tells, one line for each: its URL, the address that it came to, Django's user, and fields that name people."""
    lines = [f"{request.method} {request.get_full_path()}", f"at {request.META['SERVER_NAME']}", f"user: {request.user.username}"]
    for name, value in sorted(request.headers.items()):
        name = name.lower()
        if name.startswith(("remote-", "x-auth-request-", "x-authentik-", "x-user", "x-roles", "x-groups", "x-node")):
            # WSGI has bytes as characters of Latin-1.
            lines.append(f"{name}: {value.encode('latin-1').decode()}")
    return "\n".join(lines)


def show(request):
    if "text/html" in request.headers.get("Accept", ""):
        return HttpResponse(f"<!doctype html><title>site</title><pre id=shown>{escape(told(request))}</pre>")
    return HttpResponse(told(request) + "\n", content_type="text/plain; charset=utf-8")


def events(request):
    return StreamingHttpResponse([f"data: {line}\n" for line in told(request).splitlines()] + ["\n"], content_type="text/event-stream")


# A page of another origin, which asks the API with the token that it has got from the provider.
SCRIPT = """<!doctype html><title>page</title><pre id=shown></pre><script type=module>
const api = "https://api.example.com", token = new URLSearchParams(location.hash.slice(1)).get("id_token")
const show = (...lines) => { document.getElementById("shown").textContent = lines.join("\\n") }
addEventListener("unhandledrejection", (event) => show(event.reason))
const hear = async (answer) => `${answer.status} ${(await answer.text()).trim()}`
const signed = await hear(await fetch(`${api}/orders`, {headers: {Authorization: `Bearer ${token}`}}))
const refused = await hear(await fetch(`${api}/orders`, {method: "DELETE", headers: {Authorization: "Bearer none"}}))
const events = new EventSource(`${api}/events?from=1&access_token=${token}`)
const end = (text) => { events.close(); show(signed, refused, `events: ${text}`) }
events.onmessage = (event) => end(event.data)
events.onerror = () => end("refused")
</script>"""

urlpatterns = [
    path("login/", LoginView.as_view()),
    path("page", lambda request: HttpResponse(SCRIPT)),
    path("events", events),
    path("", include("oauth2_provider.urls")),
    re_path("", show),
]


def prepare(name, password):
    call_command("migrate", verbosity=0)
    User.objects.create_user(name, f"{name}@example.com", password)
    shared = {"skip_authorization": True, "algorithm": Application.RS256_ALGORITHM}
    for client in ("apus", "oauth2-proxy"):
        Application.objects.create(
            client_id=client,
            client_secret="secret",
            client_type=Application.CLIENT_CONFIDENTIAL,
            authorization_grant_type=Application.GRANT_AUTHORIZATION_CODE,
            redirect_uris=" ".join(f"{site}/oauth2/callback" for site in SITES),
            post_logout_redirect_uris=f"{SITES[0]}/bye",
            **shared,
        )
    Application.objects.create(
        client_id="api",
        client_type=Application.CLIENT_PUBLIC,
        authorization_grant_type=Application.GRANT_IMPLICIT,
        redirect_uris=PAGE,
        **shared,
    )


site = get_wsgi_application()

if __name__ == "__main__":
    if len(sys.argv) != 4 or sys.argv[1] != "prepare":
        sys.exit(__doc__)
    prepare(*sys.argv[2:])
