"""Sends mail with Django's defaults, which have no timeout."""

import sys

from django.conf import settings
from django.core.mail import send_mail
from flask import Flask

app = Flask(__name__)
app.add_url_rule("/", "health", lambda: "ok")
settings.configure(EMAIL_HOST="127.0.0.1", EMAIL_PORT=int(sys.argv[2]))


@app.get("/product")
def product():
    return [send_mail("Viewed", "", "shop@example.com", ["sales@example.com"])]


app.run(port=int(sys.argv[1]))
