"""Where several faults show one weakness, the finding quotes the most direct of them."""


def directness_by(*merits: bool) -> int:
    """Returns the number of true `merits`. Of several faults, a finding quotes the one with the most."""
    return sum(merits)
