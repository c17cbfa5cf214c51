from engine.assessment.questions.shared.lost_place import LostPlace


class HostLost(LostPlace):
    """All nodes on one host get SIGKILL at once, in all services of the application.

    It is asked like `zone-lost`, as in `host-lost:db-1`. Programs that are no nodes of the application keep running.
    """

    order = 231
    failure = "A host is lost"
    applies_to = "nodes on at least two hosts"
