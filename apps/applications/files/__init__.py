"""An application as one file. `exporting` writes it, and `applying` makes the dashboard match it.

`stored` has the parts of the file as the dashboard has them now, and `secrets` keeps passwords out of the file.
"""
