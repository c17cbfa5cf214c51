"""Each refusal of a login by MySQL or MariaDB leads to the fields for another one."""

import pytest

from engine.stores.mysql.protocol import describe_error
from engine.wire import diagnosis


@pytest.mark.parametrize(
    ("code", "text", "field"),
    [
        (1698, "Access denied for user 'root'@'127.0.0.1'", "password"),
        (1044, "Access denied for user 'wiki'@'%' to database 'shop'", "password"),
        (1862, "Your password has expired", "password"),
        (4151, "Access denied, this account is locked", "password"),
        (3159, "Connections using insecure transport are prohibited", "tls"),
        (1040, "Too many connections", ""),
    ],
)
def test_a_refusal_names_the_field_that_mends_it(code: int, text: str, field: str) -> None:
    said = describe_error(Exception(code, text))
    assert said.startswith(text)
    assert diagnosis(said).field == field
