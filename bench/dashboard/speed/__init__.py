"""The processor time of every page, API operation, export and command: `python -m bench.speed --help`.

It finds them in the routes and the parsers, and times them on SQLite and PostgreSQL, at the usual size and at ten times that.
It fails if one misses its goal, or could not be timed and has no stated reason. `_cases.py` and `_commands.py` have these.

A request goes through all of Django in one process, without the network. Its time includes the database and child processes.
The figure is the fastest of some requests after a first one. Whatever a page keeps only for seconds or minutes has expired.
Each change is rolled back, so no worker begins its task. Pages are timed for an administrator and for the member of a team.

With `--peer COMMIT`, this folder is copied into that commit, which seeds its own databases and is timed in turn with ours.
"""
