"""The argument `--ssh`, which several commands share."""

from argparse import ArgumentParser, ArgumentTypeError


def add_ssh(parser: ArgumentParser) -> None:
    parser.add_argument(
        "--ssh",
        nargs="?",
        const="",
        type=_parse_user,
        metavar="USER",
        help="reach the nodes on other hosts over SSH, with sudo; default user: from ~/.ssh/config",
    )


def _parse_user(word: str) -> str:
    """Returns the word if it can be a user name. The error doesn't repeat it, since it may be a URL with a password."""
    if set(word) & set(":/="):
        raise ArgumentTypeError("this takes a user name. Put the URL or file before --ssh.")
    return word
