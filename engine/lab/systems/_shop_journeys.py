"""What the shop's customers do, and where each order must arrive."""

from engine.formats.json_object import Json

RATE = "5/s"


def journeys(database: str, payments: str, password: str) -> list[Json]:
    """Returns the shop's journeys for browsing and ordering. `database` and `payments` are names of services."""
    logged_in = {"Authorization": "Bearer {token}"}
    login = {"post": "/login", "json": {"user": "anna", "password": password}, "keep": {"token": "token"}}
    order = {
        "post": "/orders",
        "headers": logged_in,
        "json": {"item": 7, "ref": "{mark}"},
        "status": 201,
        "keep": {"id": "id"},
    }
    effects = [
        {"name": "stored", "get": "/ledger/orders", "find": "[].ref", "times": "once"},
        {"name": "charged", "service": payments, "get": "/charges", "find": "[].ref", "times": "once"},
        {
            "name": "mailed",
            "service": database,
            "sql": "select ref from mails",
            "times": "at-least-once",
            "within": "15s",
        },
    ]
    return [
        {"name": "browse", "rate": RATE, "steps": [{"get": "/home"}]},
        {
            "name": "order",
            "rate": RATE,
            "setup": [login],
            "steps": [order, {"get": "/orders/{id}", "headers": dict(logged_in)}],
            "effects": effects,
        },
    ]
