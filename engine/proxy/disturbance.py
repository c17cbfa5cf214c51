"""The disturbances that faults ask for, translated into toxics."""

from collections.abc import Callable, Mapping
from typing import Any

from engine.proxy.toxics import Attributes, Toxic, kind_of

STREAMS = {"both": ("upstream", "downstream"), "to-node": ("upstream",), "from-node": ("downstream",)}
_REQUEST_TOXICS = ("http_abort", "http_delay", "grpc_abort", "lose_response", "fail_call", "refuse_writes")
_WHOLE_CONNECTION = ("loss", "reset_peer")  # of TCP, so that one direction is enough

# Keys of LinkDisturbance, of which only the first is required, with the type of the toxic and its attributes.
_READERS: dict[tuple[str, ...], tuple[str, Callable[..., Attributes]]] = {
    ("delay", "jitter", "distribution"): (
        "latency",
        lambda delay, jitter=0, distribution="uniform": {
            "latency": delay * 1e3,
            "jitter": jitter * 1e3,
            "distribution": distribution,
        },
    ),
    ("cut",): ("cut", lambda cut: {}),
    ("rate",): ("bandwidth", lambda rate: {"rate": rate / 1e3}),
    ("loss",): ("loss", lambda loss: {"share": loss}),
    ("corrupt",): ("corrupt", lambda corrupt: {"share": corrupt}),
    ("reset",): ("reset_peer", lambda reset: {"timeout": reset * 1e3}),
    ("slow_close",): ("slow_close", lambda slow_close: {"delay": slow_close * 1e3}),
    ("slice", "variation", "gap"): (
        "slicer",
        lambda slice, variation=0, gap=0: {
            "average_size": int(slice),
            "size_variation": int(variation),
            "delay": gap * 1e6,
        },
    ),
    ("duplicate",): ("duplicate", lambda duplicate: {"share": duplicate}),
    ("reorder", "behind"): (
        "reorder",
        lambda reorder, behind=0.01: {"share": reorder, "delay": behind * 1e3},
    ),
    ("limit",): ("limit_data", lambda limit: {"bytes": int(limit)}),
}


def toxics(mark: str, how: Mapping[str, Any], until: float, protocol: str = "tcp") -> list[Toxic]:
    """Translates the disturbance `how` into toxics for a link of `protocol`. Raises ValueError, TypeError or KeyError if
    it is malformed.
    """
    options = {key: value for key, value in how.items() if value is not None and value is not False}
    streams = STREAMS[options.pop("direction", "both")]
    toxics = []
    for keys, (type, read) in _READERS.items():
        if keys[0] in options:
            attributes = read(**{key: options.pop(key) for key in keys if key in options})
            for stream in streams[:1] if type in _WHOLE_CONNECTION and protocol == "tcp" else streams:
                toxics.append(_build_toxic(mark, type, stream, attributes, until))
    toxics += [
        _build_toxic(mark, type, "upstream", options.pop(type), until)
        for type in _REQUEST_TOXICS
        if type in options
    ]
    if at := options.pop("hang", None):
        attributes = {"connect": at == "connect", "first_only": options.pop("first_only", False)}
        toxics.append(_build_toxic(mark, "hang", "downstream", attributes, until))
    for type, stream in (("half_open", "downstream"), ("disconnect", "upstream")):
        if options.pop(type, None):
            toxics.append(_build_toxic(mark, type, stream, {}, until))
    if options:
        raise ValueError(f"unknown: {', '.join(options)}")
    return toxics


def _build_toxic(mark: str, type: str, stream: str, attributes: Attributes, until: float) -> Toxic:
    kind = kind_of(type)
    assert kind is not None
    defaults = {**kind.attributes, **kind.extra_attributes}
    if unknown := set(attributes) - set(defaults):
        raise ValueError(f"unknown: {', '.join(unknown)}")
    every = {**defaults, **attributes}
    if why := kind.why_invalid(every):
        raise ValueError(why)
    return Toxic(f"{mark}_{type}_{stream}", type, stream, 1.0, every, kind, mark=mark, until=float(until))
