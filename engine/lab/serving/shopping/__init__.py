"""The parts of the shop's application. They are ordinary programs, set up by environment variables.

Findings quote their code. So no function tests `WEAK`: each module chooses between the weak and the sound form at its top or end.
"""
