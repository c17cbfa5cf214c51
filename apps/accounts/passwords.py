"""What a password must be, and what ends when it changes: for the page and for Django's commands alike."""

from typing import Any

from django.core.exceptions import ValidationError

LEAST_SCORE = 3  # of zxcvbn's 0 to 4: more than 100 million guesses
MOST_READ = 72  # characters; more would only take longer


class HardToGuess:
    """Refuses passwords made of names, words, repeats, dates and keyboard patterns."""

    def validate(self, password: str, user: Any = None) -> None:
        from zxcvbn import zxcvbn  # not above: its word lists take half a second

        names = [user.get_username()] if user else []
        guessed = zxcvbn(password[:MOST_READ], user_inputs=["chaosboard", *names])
        if guessed["score"] < LEAST_SCORE:
            why = guessed["feedback"]["warning"] or "Use a longer password, or more words."
            raise ValidationError(f"This password is easy to guess. {why}", code="easy_to_guess")

    def get_help_text(self) -> str:
        return "The password must be hard to guess. Three or four unrelated words work well."


class EndsTokens:
    """Deletes the user's API tokens when the password has changed, however that was done."""

    def validate(self, password: str, user: Any = None) -> None:
        return

    def password_changed(self, password: str, user: Any = None) -> None:
        if user is not None:
            user.tokens.all().delete()

    def get_help_text(self) -> str:
        return ""
