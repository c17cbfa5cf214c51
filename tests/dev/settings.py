"""The product's settings, but each request reads templates and static files anew."""

from django.core.signals import request_started
from django.template.autoreload import reset_loaders

from chaosboard.settings import *  # noqa: F403  all of them

WHITENOISE_AUTOREFRESH = True
WHITENOISE_MAX_AGE = 0
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]  # a slow one would delay each start

request_started.connect(lambda **_: reset_loaders(), weak=False)
