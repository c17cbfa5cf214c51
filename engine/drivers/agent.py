"""An agent on another host, reached through the message broker, injects and rolls back faults."""

import contextlib
from dataclasses import dataclass

from engine.drivers import Message, RemoteAnswer, RemoteDriver, answer_timeout
from engine.drivers.kubernetes import chart
from engine.errors import EngineError
from engine.parameters import param
from engine.target import Node
from engine.wire import agent


@dataclass(frozen=True)
class Agent(RemoteDriver):
    """A node on another host that runs `python manage.py agent NAME`. Faults roll back there automatically."""

    host: str = param(help="Name of the agent.")

    def exchange(self, message: Message) -> RemoteAnswer:
        answer: RemoteAnswer = agent.post(self.host, message, answer_timeout(message))
        return answer

    def why_not_inject(self, node: Node) -> str:
        why = super().why_not_inject(node)
        if why and "pod" in self.local and agent.has_board() and self.host not in agent.present():
            return f"No agent runs on the Kubernetes node {self.host}. {chart.HOW_TO_ADD_AGENT}"
        return why

    @classmethod
    def _can_send(cls) -> bool:
        return agent.has_board()

    def _root_remedy(self) -> str:
        return f"Run the agent {self.host} as root."

    def tell(self, message: Message) -> None:
        with contextlib.suppress(EngineError):
            agent.post(self.host, message, 0)
