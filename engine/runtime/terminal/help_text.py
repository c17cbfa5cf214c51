"""The layout of `--help`: commands in groups, and each command's exit codes."""

from collections.abc import Mapping

GROUPS = {
    "Start here": ("up", "demo", "init", "assess", "run"),
    "Set up tests": ("discover", "record", "import", "doctor", "list", "lab"),
    "Analyze failures": ("search", "check"),
    "Stop and roll back": ("halt", "resume", "heal", "warden", "clean-hosts"),
    "Inject network faults without root": ("exec", "trust", "proxy", "links"),
}
OTHERS = "Automate"


def command_list(summaries: Mapping[str, str]) -> str:
    grouped = {name for names in GROUPS.values() for name in names}
    groups = GROUPS | {OTHERS: tuple(name for name in summaries if name not in grouped)}
    width = max(map(len, summaries))
    lines = []
    for title, names in groups.items():
        lines += ["", f"{title}:"]
        lines += [f"  {name:<{width}}  {summaries[name]}" for name in names if name in summaries]
    return "\n".join(lines)


def exit_codes(*meanings: str) -> str:
    """Returns a sentence that lists a command's exit codes. `meanings` count from 0, with "" for an unused code."""
    return f"Exit codes: {', '.join(f'{code} {text}' for code, text in enumerate(meanings) if text)}."
