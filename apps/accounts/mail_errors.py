"""Says in words why an e-mail to a user was not sent."""

import smtplib

from engine.wire import reason


def explain_mail_error(error: OSError) -> str:
    if isinstance(error, smtplib.SMTPRecipientsRefused):
        return _quote_answer(*next(iter(error.recipients.values())))
    if isinstance(error, smtplib.SMTPResponseException):
        return _quote_answer(error.smtp_code, error.smtp_error)
    return reason(error)


def is_temporary(error: OSError) -> bool:
    """Returns whether a later attempt may succeed. Only an SMTP code of 500 or more is final."""
    if isinstance(error, smtplib.SMTPRecipientsRefused):
        return any(code < 500 for code, _ in error.recipients.values())
    return not isinstance(error, smtplib.SMTPResponseException) or error.smtp_code < 500


def _quote_answer(code: int, text: bytes | str) -> str:
    return f"the mail server answered “{code} {text.decode(errors='replace') if isinstance(text, bytes) else text}”"
