"""How django-allauth signs in, stores secrets and speaks on this board."""

import time
from typing import Any

from allauth.account.adapter import DefaultAccountAdapter
from allauth.account.authentication import get_authentication_records
from allauth.core import context
from allauth.mfa.adapter import DefaultMFAAdapter
from allauth.mfa.models import Authenticator
from django.contrib import messages
from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect

from apps.accounts import two_factor
from engine import credentials

BACKEND = "django.contrib.auth.backends.ModelBackend"
RECENT = 300  # seconds after a sign-in in which the second factor can be changed without another one
MESSAGES = {
    "mfa/messages/totp_activated.txt": "Authenticator app added.",
    "mfa/messages/totp_deactivated.txt": "Authenticator app removed.",
    "mfa/messages/webauthn_added.txt": "Passkey added.",
    "mfa/messages/webauthn_removed.txt": "Passkey removed.",
    "mfa/messages/recovery_codes_generated.txt": "New recovery codes created.",
}


class AccountAdapter(DefaultAccountAdapter):
    def login(self, request: HttpRequest, user: Any) -> None:
        user.backend = BACKEND
        super().login(request, user)
        records = get_authentication_records(request, user)
        request.session[two_factor.PASSED] = any(record["method"] != "password" for record in records)

    def get_login_stages(self) -> list[str]:
        return ["allauth.mfa.stages.AuthenticateStage"]

    def is_reauthentication_required(self, *, app: str, **kwargs: Any) -> bool:
        request = context.request
        records = get_authentication_records(request, request.user)
        recent = any(time.time() - record["at"] < RECENT for record in records)
        return not recent and bool(self.get_reauthentication_methods(request.user))

    def respond_user_inactive(self, request: HttpRequest, user: Any) -> HttpResponse:
        messages.error(request, "This account is disabled.")
        return redirect("login")

    def add_message(
        self,
        request: HttpRequest,
        level: int,
        message_template: str | None = None,
        message_context: dict[str, Any] | None = None,
        extra_tags: str = "",
        message: str | None = None,
    ) -> None:
        """Says what `MESSAGES` has, and nothing else."""
        if text := message or MESSAGES.get(message_template or ""):
            messages.add_message(request, level, text, extra_tags=extra_tags)


class TwoFactorAdapter(DefaultMFAAdapter):
    error_messages = DefaultMFAAdapter.error_messages | {
        "cannot_delete_authenticator": "Your account needs a second factor. Add another one before you remove this one."
    }

    def generate_authenticator_name(self, user: Any, type: Authenticator.Type) -> str:
        number = two_factor.passkeys().filter(user=user).count() + 1
        return f"Passkey {number}"

    def get_totp_issuer(self) -> str:
        return "chaosboard"

    def get_totp_label(self, user: Any) -> str:
        return f"{user.get_username()}@{context.request.get_host()}"

    def encrypt(self, text: str) -> str:
        return credentials.seal(text)

    def decrypt(self, encrypted_text: str) -> str:
        return credentials.reveal(encrypted_text)

    def can_delete_authenticator(self, authenticator: Authenticator) -> bool:
        others = Authenticator.objects.filter(user=authenticator.user).exclude(pk=authenticator.pk)
        return (
            not two_factor.required(authenticator.user)
            or others.exclude(type=Authenticator.Type.RECOVERY_CODES).exists()
        )
