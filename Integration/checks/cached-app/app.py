"""Django's admin, and a home page that greets the user and sends no caching headers: app.py DATABASE PORT"""

import sys

import django
from django.conf import settings
from django.contrib import admin, auth
from django.core.management import call_command
from django.http import HttpResponse
from django.urls import path


def omit_vary(get_response):
    """Drops `Vary: Cookie`, as many applications do, so that only the cache's own rules keep users apart."""

    def middleware(request):
        response = get_response(request)
        del response["Vary"]
        return response

    return middleware


PROCESSORS = [
    "django.template.context_processors.request",
    "django.contrib.auth.context_processors.auth",
    "django.contrib.messages.context_processors.messages",
]
settings.configure(
    DEBUG=True,
    SECRET_KEY="only for this check",
    ROOT_URLCONF=__name__,
    STATIC_URL="/static/",
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": sys.argv[1]}},
    INSTALLED_APPS=[f"django.contrib.{name}" for name in ("admin", "auth", "contenttypes", "sessions", "messages", "staticfiles")],
    MIDDLEWARE=[
        f"{__name__}.omit_vary",
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.middleware.common.CommonMiddleware",
        "django.middleware.csrf.CsrfViewMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
        "django.contrib.messages.middleware.MessageMiddleware",
    ],
    TEMPLATES=[
        {"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True, "OPTIONS": {"context_processors": PROCESSORS}}
    ],
)
django.setup()
urlpatterns = [path("", lambda request: HttpResponse(f"Hello, {request.user}")), path("admin/", admin.site.urls)]
call_command("migrate", verbosity=0)
for user in ("alice", "bob"):
    auth.get_user_model().objects.create_superuser(user, password=f"{user}-password")
call_command("runserver", f"127.0.0.1:{sys.argv[2]}", use_reloader=False)
