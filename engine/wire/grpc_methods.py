"""What the name of a gRPC method says."""

import re

PATH = re.compile(r"/([A-Za-z_][\w.]*)/([A-Za-z_]\w*)", re.ASCII)  # the service, and its method
# The wire does not say whether a method writes. These verbs only read, by the usual conventions of naming.
_READS = re.compile(
    r"(Batch|Server|Stream)?(Calculate|Check(?!In|Out)|Compute|Convert|Count|Describe|Echo|Estimate|Fetch|Find|Get|Has|Is"
    r"|List|Lookup|Ping|Query|Quote|Range|Read|Recommend|Reflection|Resolve|Search|Validate|Watch)(?![a-z])"
)
_WRITES = re.compile(
    r"(Batch)?(Add|Append|Book|Cancel|Capture|Charge|Commit|Create|Credit|Debit|Delete|Deposit|Empty|Insert|Make|Pay|Place"
    r"|Publish|Put|Register|Remove|Reserve|Save|Send|Set|Ship|Store|Submit|Transfer|Update|Upsert|Withdraw|Write)(?![a-z])"
)
_ALSO_WRITES = re.compile(r"[a-z](Or|And)[A-Z]")  # GetOrCreate


def path_of(method: str) -> str:
    """Returns a method's path: `/shop.Cart/Add` also for `shop.Cart/Add` and `shop.Cart.Add`, and "" if it is no method."""
    path = "/" + (method.removeprefix("/") if "/" in method else "/".join(method.rsplit(".", 1)))
    return path if PATH.fullmatch(path) else ""


def writes(path: str) -> bool:
    """Returns whether the gRPC method may write. That includes a name without a known verb, such as `Nearby`."""
    method = _camel_case_method(path)
    return not _READS.match(method) or bool(_ALSO_WRITES.search(method))


def surely_writes(path: str) -> bool:
    return bool(_WRITES.match(_camel_case_method(path)))


def _camel_case_method(path: str) -> str:
    return "".join(word[:1].upper() + word[1:] for word in path.rpartition("/")[2].split("_"))
