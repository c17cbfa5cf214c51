"""Uses the default options of the database."""

import sys

from django.conf import settings
from django.core.management import execute_from_command_line
from django.db import connection
from django.http import HttpResponse
from django.urls import path

database = {
    "ENGINE": "django.db.backends.postgresql",
    "HOST": "127.0.0.1",
    "PORT": sys.argv[2],
    "NAME": "postgres",
    "USER": "postgres",
}
logging = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"console": {"class": "logging.StreamHandler"}},
    "root": {"handlers": ["console"]},
}
settings.configure(
    ROOT_URLCONF=__name__,
    ALLOWED_HOSTS=["*"],
    SECRET_KEY="bench",
    DATABASES={"default": database},
    LOGGING=logging,
)


def product(request):
    with connection.cursor() as cursor:
        cursor.execute("SELECT 1")
        return HttpResponse(cursor.fetchone())


urlpatterns = [path("", lambda request: HttpResponse()), path("product", product)]
execute_from_command_line(["manage.py", "runserver", "--noreload", sys.argv[1]])
