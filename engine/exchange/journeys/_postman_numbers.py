"""One value that a script's arithmetic on random numbers or the clock can have. Nothing is executed."""

import ast
import math
import operator
import re
import time
from collections.abc import Callable

_DRAWS = re.compile(r"random|Date\b", re.IGNORECASE)
_CLOCK = re.compile(r"\(?new Date(?:\(\))?\)?\.(?:getTime|valueOf)\(\)")
_OPERATORS: dict[type, Callable[[float, float], float]] = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.Div: operator.truediv,
    ast.Mod: operator.mod,
}
_FUNCTIONS: dict[str, Callable[..., float]] = {
    "Math.random": lambda: 0.5,
    "Math.floor": math.floor,
    "Math.trunc": math.trunc,
    "Math.ceil": math.ceil,
    "Math.round": round,
    "parseInt": lambda number, base=10: math.trunc(number),
    "parseFloat": float,
    "Number": float,
    "Date.now": lambda: time.time() * 1000 // 1,
}


def sample_number(expression: str, known: Callable[[str], str]) -> str:
    """Returns a middle value of an expression on random numbers or the clock, or "" for any other.

    `known` returns the text of a script's variable.
    """
    if not _DRAWS.search(expression):
        return ""
    try:
        number = _evaluate(ast.parse(_CLOCK.sub("Date.now()", expression), mode="eval").body, known)
        return str(int(number) if number == int(number) else round(number, 6))
    except (ArithmeticError, KeyError, RecursionError, SyntaxError, TypeError, ValueError):
        return ""


def _evaluate(node: ast.expr, known: Callable[[str], str]) -> float:
    match node:
        case ast.Constant(value=int() | float() as value):
            return value
        case ast.Name(id=name):
            return float(known(name))
        case ast.UnaryOp(op=ast.USub() | ast.UAdd() as sign, operand=operand):
            return _evaluate(operand, known) * (-1 if isinstance(sign, ast.USub) else 1)
        case ast.BinOp(left=left, op=sign, right=right):
            return _OPERATORS[type(sign)](_evaluate(left, known), _evaluate(right, known))
        case ast.Call(func=ast.Attribute(value=inner, attr="toFixed" | "toString" as name), args=args):
            if name == "toString" and args:
                raise ValueError("a text in another base")
            return round(_evaluate(inner, known), int(_evaluate(args[0], known)) if args else 0)
        case ast.Call(func=function, args=args):
            name, numbers = ast.unparse(function), [_evaluate(argument, known) for argument in args]
            if re.search(r"random(int|num|between|$)", name, re.IGNORECASE) and 1 <= len(numbers) <= 2:
                return math.ceil(sum(numbers) / 2)  # as `_.random(1, 5)`
            return _FUNCTIONS[name](*numbers)
    raise ValueError("no arithmetic")
