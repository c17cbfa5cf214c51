"""Passes on about half of a response: of HTTP the whole head, and of a stream some events but never the last."""

from engine.proxy._cuts.cut import BODY, NO_BODY, PATIENCE, STREAM, Cut
from engine.proxy._cuts.events import Events, Lines
from engine.proxy._cuts.http1 import Response
from engine.proxy._cuts.http2 import cut_stream

__all__ = ["BODY", "NO_BODY", "PATIENCE", "STREAM", "Cut", "Events", "Lines", "Response", "cut_stream"]
