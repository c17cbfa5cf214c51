"""Settings, from the environment or `.env`. `make up` needs none of them."""

import os
import secrets
from pathlib import Path

from celery.schedules import crontab

from chaosboard import environment
from chaosboard.paths import BASE_DIR, STATE
from engine.credentials import fingerprint
from engine.state import site


def _secret_key(path: Path) -> str:
    """The key in `path`, made on first use; safe with several processes starting at once."""
    try:
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    except FileExistsError:
        return path.read_text(encoding="utf-8").strip()
    with os.fdopen(descriptor, "w", encoding="utf-8") as file:
        file.write(key := secrets.token_urlsafe(50))
    return key


def _redis_url(state: Path) -> str:
    """REDIS_URL, or the address that the supervisor's bundled Redis left behind, or ""."""
    left = state / "redis" / "url"
    return environment.redis("REDIS_URL") or (
        left.read_text(encoding="utf-8").strip() if left.exists() else ""
    )


environment.check_file()
environment.check_trace_url()

# Where everything that chaosboard writes lives
CHAOSBOARD_STATE = STATE
CHAOSBOARD_STATE.mkdir(mode=0o700, parents=True, exist_ok=True)
os.environ["CHAOSBOARD_STATE"] = str(CHAOSBOARD_STATE)  # the engine reads it there
CHAOSBOARD_SITE = site(CHAOSBOARD_STATE)  # which of several hosts has the files of a run

DEBUG = environment.flag("DEBUG")
SECRET_KEY = environment.text("SECRET_KEY") or _secret_key(CHAOSBOARD_STATE / "secret_key")
CHAOSBOARD_KEYS = fingerprint(SECRET_KEY)  # must be the same on all hosts
ALLOWED_HOSTS = environment.hosts("ALLOWED_HOSTS", ["localhost", "127.0.0.1", "[::1]"])
CSRF_TRUSTED_ORIGINS = environment.texts("CSRF_TRUSTED_ORIGINS")

INSTALLED_APPS = [
    "django.contrib.auth",
    "django.contrib.contenttypes",
    "django.contrib.sessions",
    "django.contrib.messages",
    "django.contrib.staticfiles",
    "django.forms",
    "channels",
    "django_htmx",
    "axes",
    "allauth.account",
    "allauth.mfa",
    "allauth.socialaccount",
    "allauth.socialaccount.providers.openid_connect",
    "csp",
    "apps.accounts",
    "apps.audit",
    "apps.targets",
    "apps.journeys",
    "apps.notifications",
    "apps.experiments",
    "apps.runs",
    "apps.assessments",
    "apps.schedules",
    "apps.searches",
    "apps.monitors",
    "apps.status",
    "apps.histories",
    "apps.reports",
    "apps.applications",
    "apps.weekly",
    "apps.live",
    "apps.dashboard",
    "chaosboard",
]

MIDDLEWARE = [
    "django.middleware.security.SecurityMiddleware",
    "csp.middleware.CSPMiddleware",
    "whitenoise.middleware.WhiteNoiseMiddleware",
    "chaosboard.serving.middleware.Compression",
    "chaosboard.serving.middleware.ApiErrors",
    "chaosboard.serving.body_limit.Refusal",
    "chaosboard.serving.middleware.UnreadableValues",
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.middleware.common.CommonMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "apps.audit.origin.Middleware",
    "apps.accounts.visibility.Middleware",
    "chaosboard.serving.without_database.KeepWhoMayHalt",
    "chaosboard.serving.middleware.LoginRequired",
    "chaosboard.serving.middleware.SiteAway",
    "chaosboard.serving.middleware.AssistantCalls",
    "django.contrib.messages.middleware.MessageMiddleware",
    "chaosboard.serving.middleware.Installs",
    "chaosboard.serving.middleware.PdfRequests",
    "django.middleware.clickjacking.XFrameOptionsMiddleware",
    "django_htmx.middleware.HtmxMiddleware",
    "axes.middleware.AxesMiddleware",
    "allauth.account.middleware.AccountMiddleware",
]

ROOT_URLCONF = "chaosboard.urls"
ASGI_APPLICATION = "chaosboard.asgi.application"

TEMPLATES = [
    {
        "BACKEND": "django.template.backends.django.DjangoTemplates",
        "DIRS": [BASE_DIR / "templates"],
        "APP_DIRS": True,
        "OPTIONS": {
            "context_processors": [
                "django.template.context_processors.request",
                "django.contrib.auth.context_processors.auth",
                "django.contrib.messages.context_processors.messages",
                "chaosboard.serving.context.fault_status",
                "chaosboard.serving.context.commands",
            ]
        },
    }
]

FORM_RENDERER = "django.forms.renderers.TemplatesSetting"  # with our templates/django/forms

DATABASES = {"default": environment.database("DATABASE_URL")}
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"

# Who may enter
LOGIN_URL = "login"
LOGIN_REDIRECT_URL = "home"
LOGOUT_REDIRECT_URL = "login"
AUTHENTICATION_BACKENDS = [
    "axes.backends.AxesStandaloneBackend",
    "django.contrib.auth.backends.ModelBackend",
    "rules.permissions.ObjectPermissionBackend",
]
AUTH_PASSWORD_VALIDATORS = [
    {"NAME": "django.contrib.auth.password_validation.MinimumLengthValidator"},
    {"NAME": "apps.accounts.passwords.HardToGuess"},
    {"NAME": "apps.accounts.passwords.EndsTokens"},
]
AXES_FAILURE_LIMIT = 10
AXES_COOLOFF_TIME = 0.25  # hours
AXES_LOCKOUT_PARAMETERS = [["username", "ip_address"]]
AXES_RESET_ON_SUCCESS = True
AXES_LOCKOUT_TEMPLATE = "accounts/locked.html"
AXES_VERBOSE = False
AXES_IPWARE_META_PRECEDENCE_ORDER = ["REMOTE_ADDR"]  # chaosboard.asgi has read what trusted proxies say
# Who must have a second factor: administrators, or all
CHAOSBOARD_TWO_FACTOR = environment.choice("CHAOSBOARD_TWO_FACTOR", "", ("", "administrators", "all"), "all")
ACCOUNT_ADAPTER = "apps.accounts.adapters.AccountAdapter"
ACCOUNT_RATE_LIMITS = False  # django-axes counts wrong codes too, for all web processes together
MFA_ADAPTER = "apps.accounts.adapters.TwoFactorAdapter"
MFA_SUPPORTED_TYPES = ["totp", "webauthn", "recovery_codes"]
MFA_PASSKEY_LOGIN_ENABLED = True
MFA_RATE_LIMITS = False  # a passkey can't be guessed
MFA_TOTP_TOLERANCE = 1  # codes before and after the current one, as clocks differ
# Single sign-on by OpenID Connect; the secret may be file:/run/secrets/oidc
OIDC_ISSUER = environment.page("OIDC_ISSUER")
OIDC_CLIENT_ID = environment.text("OIDC_CLIENT_ID")
OIDC_CLIENT_SECRET = environment.text("OIDC_CLIENT_SECRET")
OIDC_SCOPES = environment.texts("OIDC_SCOPES", ["openid", "profile", "email"])
OIDC_CREATE_USERS = environment.flag("OIDC_CREATE_USERS")
OIDC_ROLES = environment.pairs("OIDC_ROLES", "sre=operator,platform=owner")  # the roles of groups
SOCIALACCOUNT_ADAPTER = "apps.accounts.single_sign_on.Adapter"
SOCIALACCOUNT_PROVIDERS = {"openid_connect": {"provider_class": "apps.accounts.single_sign_on.Provider"}}
SOCIALACCOUNT_LOGIN_ON_GET = True  # a form may lead to no other site
# Addresses and networks of the proxies whose X-Forwarded-For counts
CHAOSBOARD_PROXIES = environment.networks("CHAOSBOARD_PROXIES")

# Where each entry of the audit log is sent too: host:514, by UDP, or a socket such as /dev/log
CHAOSBOARD_SYSLOG = environment.text("CHAOSBOARD_SYSLOG")

# What chaosboard does with its own rights for those who have the permission, see docs/security.md; empty: nothing.
# Programs, as a service or a fault names them; modules of Chaos Toolkit extensions; hosts of the ssh driver
CHAOSBOARD_COMMANDS = environment.texts("CHAOSBOARD_COMMANDS")
CHAOSBOARD_ACTIONS = environment.texts("CHAOSBOARD_ACTIONS")
CHAOSBOARD_SSH_HOSTS = environment.texts("CHAOSBOARD_SSH_HOSTS")

# What a page may load: its own files, nothing inline, nothing from elsewhere
CONTENT_SECURITY_POLICY = {
    "DIRECTIVES": {
        "default-src": ["'self'"],
        "script-src": ["'self'"],
        "style-src": ["'self'"],
        "img-src": ["'self'", "data:"],
        "connect-src": ["'self'"],
        "object-src": ["'none'"],
        "base-uri": ["'none'"],
        "form-action": ["'self'"],
        "frame-ancestors": ["'none'"],
    }
}
X_FRAME_OPTIONS = "DENY"
# Redirecting to HTTPS, and having browsers insist on it, is for the proxy with the certificate: see deploy/nginx.conf
SILENCED_SYSTEM_CHECKS = ["security.W004", "security.W008"]
SECURE_REFERRER_POLICY = "same-origin"
CHAOSBOARD_HTTPS = environment.flag("CHAOSBOARD_HTTPS")
# browsers take a __Host- cookie by HTTPS only, and no other host, such as a neighbour under the same domain, can set it
SESSION_COOKIE_NAME, CSRF_COOKIE_NAME = (
    f"{'__Host-' * CHAOSBOARD_HTTPS}chaosboard_{name}" for name in ("session", "csrf")
)
CSRF_FAILURE_VIEW = "chaosboard.views.csrf_failure"
if CHAOSBOARD_HTTPS:
    SECURE_PROXY_SSL_HEADER = ("HTTP_X_FORWARDED_PROTO", "https")
    SESSION_COOKIE_SECURE = CSRF_COOKIE_SECURE = True

# No form of chaosboard is larger; chaosboard.serving.body_limit reads nothing beyond, and answers in words
DATA_UPLOAD_MAX_MEMORY_SIZE = 1_000_000
DATA_UPLOAD_MAX_NUMBER_FIELDS = 5_000

# A history may be large: it goes to the disk as it comes, and some of the disk stays free
CHAOSBOARD_HISTORY_LIMIT = environment.number("CHAOSBOARD_HISTORY_LIMIT", 2_000_000_000)
CHAOSBOARD_FREE_DISK = 200_000_000
CHAOSBOARD_ATTACHMENT_LIMIT = 10_000_000
CHAOSBOARD_LARGE = {
    "/attachments/add/": CHAOSBOARD_ATTACHMENT_LIMIT + 100_000,  # the form around the file
    "/services/journeys/add/": 51_000_000,  # a HAR file, and the form around it
    "/services/address/add/": 51_000_000,  # likewise
    "/api/v1/services/*/journeys/read": 100_000_000,  # the same file, escaped as a text in JSON
    "/api/v1/alerts": 20_000_000,  # Alertmanager sends a whole group in one message
    "/consistency/add/": CHAOSBOARD_HISTORY_LIMIT,
    "/api/v1/histories": CHAOSBOARD_HISTORY_LIMIT,
}
FILE_UPLOAD_TEMP_DIR = str(CHAOSBOARD_STATE / "uploads")
Path(FILE_UPLOAD_TEMP_DIR).mkdir(mode=0o700, exist_ok=True)

STATIC_URL = "/static/"
STATICFILES_DIRS = [BASE_DIR / "static"]
WHITENOISE_USE_FINDERS = True  # static/ is served as it lies there: no collecting step
WHITENOISE_AUTOREFRESH = DEBUG
WHITENOISE_MAX_AGE = 0 if DEBUG else 60

USE_TZ = True
TIME_ZONE = environment.time_zone("TIME_ZONE")
LANGUAGE_CODE = "en-gb"
USE_I18N = False

# E-mail: written to the log, unless EMAIL_URL says who carries it (smtp+tls://user:password@host:587)
CHAOSBOARD_URL = environment.page("CHAOSBOARD_URL", "http://localhost:8000")  # see apps.links
CHAOSBOARD_URL_FILE = None if environment.page("CHAOSBOARD_URL") else CHAOSBOARD_STATE / "url"
DASHBOARD_URL = environment.page("DASHBOARD_URL")  # of services without one of their own
GRAFANA_URL = environment.page("GRAFANA_URL").rstrip("/")  # gets the faults of runs as annotations
OTLP_ENDPOINT = environment.page("OTEL_EXPORTER_OTLP_ENDPOINT")  # the libraries read it themselves
ALERTMANAGER_URL = environment.page("ALERTMANAGER_URL")  # the engine reads these three itself
ALERTMANAGER_TOKEN = environment.text("ALERTMANAGER_TOKEN")
ALERTMANAGER_TENANT = environment.text("ALERTMANAGER_TENANT")
GRAFANA_TOKEN = environment.text("GRAFANA_TOKEN")
vars().update(environment.mail("EMAIL_URL"))
CHAOSBOARD_SENDS_MAIL = "console" not in vars()["EMAIL_BACKEND"]
EMAIL_TIMEOUT = 20
DEFAULT_FROM_EMAIL = environment.text("EMAIL_FROM", "chaosboard@localhost")

# Messages between processes. Without Redis the board still shows, halts and heals.
REDIS_URL = _redis_url(CHAOSBOARD_STATE)

# Two queues: `runs` for executions, which take as long as they take, `control` for the ticks
CELERY_BROKER_URL = REDIS_URL or "memory://"
CELERY_BROKER_CONNECTION_RETRY_ON_STARTUP = True
CELERY_BROKER_TRANSPORT_OPTIONS = {
    "visibility_timeout": 7 * 86400,
    "socket_connect_timeout": 2,
    "socket_keepalive": True,
}
CELERY_TASK_PUBLISH_RETRY_POLICY = {"max_retries": 2, "interval_start": 0.1, "interval_max": 0.5}
CELERY_TASK_IGNORE_RESULT = True
CELERY_TASK_ACKS_LATE = False  # a run is claimed in its table; a second delivery would be of no use
CELERY_WORKER_PREFETCH_MULTIPLIER = 1
CELERY_WORKER_HIJACK_ROOT_LOGGER = False
CELERY_TASK_DEFAULT_QUEUE = "control"
CELERY_TASK_ROUTES = {
    "runs.execute": {"queue": "runs"},
    "runs.judge_again": {"queue": "runs"},
    "runs.look_again": {"queue": "runs"},
    "histories.judge": {"queue": "runs"},
    "dashboard.set_up": {"queue": "runs"},
}
CELERY_IMPORTS = ("apps.reports.tasks", "apps.runs.site_faults", "apps.uploads")  # what other sites ask for
CELERY_TIMEZONE = "UTC"
CELERY_BEAT_SCHEDULE_FILENAME = str(CHAOSBOARD_STATE / "beat")
CHAOSBOARD_TICK = 30.0  # seconds between two ticks while nothing is under way
CELERY_BEAT_MAX_LOOP_INTERVAL = CHAOSBOARD_TICK
# a tick that was not begun before the next ones are due is not worth doing
CELERY_BEAT_SCHEDULE = {
    "board": {"task": "board.tick", "schedule": CHAOSBOARD_TICK, "options": {"expires": CHAOSBOARD_TICK}},
    "retention": {"task": "runs.sweep", "schedule": crontab(hour=3, minute=30), "options": {"expires": 3600}},
    "setups": {"task": "dashboard.sweep", "schedule": 3600.0, "options": {"expires": 3600}},
    "snapshot": {"task": "dashboard.snapshot", "schedule": 600.0, "options": {"expires": 600}},
    "weekly": {"task": "weekly.tick", "schedule": 300.0, "options": {"expires": 300}},
    "calendars": {"task": "schedules.read_calendars", "schedule": 60.0, "options": {"expires": 60}},
}
for _task, _receiver in (("runs.annotate", GRAFANA_URL or OTLP_ENDPOINT), ("board.telemetry", OTLP_ENDPOINT)):
    if _receiver:
        CELERY_BEAT_SCHEDULE[_task] = {"task": _task, "schedule": 30.0, "options": {"expires": 30}}

LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "formatters": {"line": {"format": "{asctime} {levelname} {name}: {message}", "style": "{"}},
    "handlers": {"console": {"class": "logging.StreamHandler", "formatter": "line"}},
    "root": {"handlers": ["console"], "level": environment.level("LOG_LEVEL")},
    "loggers": {
        "django.server": {"level": "WARNING"},
        "django.request": {"level": "ERROR"},
        "django.security.DisallowedHost": {"handlers": [], "propagate": False},  # the page says it
        "httpx": {"level": "WARNING"},
        "celery.worker.strategy": {"level": "WARNING"},  # two lines for each tick of each second
        "celery.app.trace": {"level": "WARNING"},
        "asyncssh": {"level": "WARNING"},
        "axes": {"level": "WARNING"},
        "fido2": {"level": "WARNING"},
    },
}
