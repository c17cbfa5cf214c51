"""The arguments of `assess`. Other commands start without the rest of it."""

from argparse import ArgumentTypeError
from pathlib import Path
from typing import Any

from engine.runtime.terminal import kubernetes_options, ssh_option

MAX_VERSION = 100  # characters
CONTINUE = "continue"  # as the value of `resume`


def _parse_version(text: str) -> str:
    if len(text := text.strip()) > MAX_VERSION or not text.isprintable():
        raise ArgumentTypeError(f"Enter one line of at most {MAX_VERSION} characters.")
    return text


def add_arguments(parser: Any) -> None:
    add = parser.add_argument
    add(
        "file",
        metavar="URL_FILE_OR_SERVICE",
        help=(
            "the URL of a database or broker, as in your application's settings (env:NAME, file:PATH or - keeps its "
            "password out of the process list); a file with targets, journeys and target; or a service of the dashboard"
        ),
    )
    ssh_option.add_ssh(parser)
    kubernetes_options.add_context(parser)
    kubernetes_options.add_image(parser)
    add("--yes", action="store_true", help="with a URL or --ssh: connect and start without asking")
    add(
        "--allow-data-loss",
        action="store_true",
        help="also test the failures that existing data may not survive",
    )
    add(
        "--stateless",
        action="append",
        default=[],
        metavar="NAME",
        help="this service keeps no data, as with `stateless: true` in a file; can be repeated",
    )
    add("--locks", action="store_true", help="also test whether a lock in a store can have two holders")
    add(
        "--failover-command",
        default="",
        metavar="COMMAND",
        help="for a managed store: the command that fails it over, as the only fault; it runs without a shell",
    )
    add(
        "--like",
        default="",
        metavar="NAME",
        help="give the test data the replication settings of this topic, stream, queue or index",
    )
    add(
        "--version",
        dest="target_version",
        type=_parse_version,
        default="",
        metavar="VERSION",
        help="the version of the application under test, which the dashboard shows with the results",
    )
    add("--json", type=Path, metavar="OUT", help="write the findings and the matrix to this file")
    add("--junit", type=Path, metavar="OUT", help="write them as JUnit XML")
    add("--markdown", type=Path, metavar="OUT", help="write them as Markdown, as for a pull request")
    add("--sarif", type=Path, metavar="OUT", help="write the findings as SARIF, at their lines of code")
    add("--pdf", type=Path, metavar="OUT", help="write the report as PDF, without regard to --baseline")
    add(
        "--baseline",
        type=Path,
        metavar="OLD.json",
        help="fail only on findings that this earlier --json lacks",
    )
    add(
        "--fail-on",
        choices=("findings", "defects"),
        help="with defects, risks such as a single node pass; default: the file's fail_on, or findings",
    )
    add("--quick", action="store_true", help="test only the likeliest failures, for at most 3 minutes")
    add(
        "--changed",
        action="store_true",
        help="with --baseline: test only new and untried calls, new dependencies, open defects and timeouts",
    )
    add(
        "--budget",
        metavar="DURATION",
        help="with --changed: also test unchanged calls for about this long, such as 2m",
    )
    add(
        "--verbose", action="store_true", help="also print each fault, the matrix, the calls and the evidence"
    )
    add("--dry-run", action="store_true", help="print the plan without running it")
    add(
        "--only",
        action="append",
        default=[],
        metavar="NAME",
        help="a service, question or step; can be repeated",
    )
    add(
        "--tipping-point",
        action="store_true",
        help="also raise the load until the application no longer recovers",
    )
    add(
        "--verify",
        metavar="KEY",
        help="repeat only what showed this finding of the latest assessment or the baseline",
    )
    add("--restart", action="store_true", help="restart a service that stays broken after a fault")
    add(
        "--wait",
        default="2m",
        metavar="DURATION",
        help="how long to wait for a person to restart a broken service; default: 2m",
    )
    add("--resume", action="store_true", help="continue the latest assessment, with its plan")
    add(
        "--continue",
        dest="resume",
        action="store_const",
        const=CONTINUE,
        default=False,
        help="as --resume, and also run the steps that --quick or --only has left out",
    )
