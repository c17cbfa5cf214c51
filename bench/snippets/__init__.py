"""Loads the code in each fix with its real library."""

from bench.snippets._loaders import stores as stores
from bench.snippets._loaders import unloaded as unloaded
