from engine.assessment.questions.shared.lost_place import LostPlace


class ZoneLost(LostPlace):
    """All nodes in one zone get SIGKILL at once, in all services of the application.

    It is asked once for each zone if there are at least two, as in `zone-lost:a`. The nodes stay down until the
    application works without them. Unless the data of each service is known to survive, it needs `--allow-data-loss`.
    """

    order = 230
    failure = "A zone is lost"
    applies_to = "nodes in at least two zones"
