"""The parts of the shop's application. They are ordinary programs, set up by environment variables.

Findings quote their code. So no function tests `WEAK`: each module chooses between the weak and the sound form at its top or end.
"""

import os

if "SHOP_CODE" in os.environ:  # the folder with a copy of these modules, which the demo's user may edit
    __path__ = [os.environ["SHOP_CODE"]]
