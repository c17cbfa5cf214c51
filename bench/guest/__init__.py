"""Each fault on a distribution's kernel, with netem, control groups v2 and systemd. See `python -m bench.guest --help`."""
