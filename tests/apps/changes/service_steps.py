"""Steps that add, change and delete services and their nodes."""

from collections.abc import Iterable

from hypothesis import strategies as st

from tests.apps.changes.experiment_steps import ExperimentSteps
from tests.apps.changes.model import (
    ADMINISTRATOR,
    MAX_DOWN,
    Change,
    Experiment,
    Journey,
    Model,
    Node,
    Service,
)
from tests.apps.changes.steps import API, PAGE, TABS, USERS, WAYS, step

# There are few names, so that a new service or node often gets one that another had before.
NAMES, NODE_NAMES = ("web", "cache", "basic", "shop", "store"), ("n1", "n2", "n3", "n4")


def services(model: Model) -> list[Service]:
    return model.all(Service)


def free_names(model: Model) -> list[str]:
    """Returns the names that at least one environment lacks."""
    taken = [service.name for service in services(model)]
    return [name for name in NAMES if taken.count(name) < len(MAX_DOWN)]


def _free_node_name(service: Service) -> str:
    return next(name for name in NODE_NAMES if name not in [node.name for node in service.nodes])


def _describe_nodes(nodes: Iterable[Node]) -> list[dict[str, object]]:
    return [
        {"name": node.name, "address": node.address, "driver": {"memory": {"cluster": node.address[-5:]}}}
        for node in nodes
    ]


class ServiceSteps(ExperimentSteps):
    @step(user=USERS, name=free_names, environment=st.sampled_from(list(MAX_DOWN)))
    def add_service(self, user: str, name: str, environment: str) -> None:
        nodes = tuple(Node(node, self.model.addresses.pop()) for node in NODE_NAMES[:3])
        body = {"name": name, "kind": "http", "environment": environment, "nodes": _describe_nodes(nodes)}
        answer = self.browsers[user].call("POST", "services", body | {"force": True})
        if self.model.has_clash(service := Service(name=name, environment=environment, nodes=nodes)):
            assert answer.status == 400, "A name means two services in one environment."
        else:
            self.add(user, service, answer)

    @step(user=USERS, service=services, name=free_names, way=WAYS)
    def rename_service(self, user: str, service: Service, name: str, way: str) -> None:
        if name != service.name:
            self.edit(user, service, way, Change(service, "name", name), {"name": name}, {"name": name})

    @step(user=USERS, service=services, way=WAYS)
    def describe_service(self, user: str, service: Service, way: str) -> None:
        values = {"description": self.model.new_name("about")}
        self.edit(user, service, way, Change(service, "description", values["description"]), values, values)

    @step(service=services, way=WAYS, insists=st.booleans())
    def move_service(self, service: Service, way: str, insists: bool) -> None:
        values = {"environment": next(name for name in MAX_DOWN if name != service.environment)}
        change = Change(service, "environment", values["environment"])
        self.edit(ADMINISTRATOR, service, way, change, values, values, insists=insists)

    @step(user=USERS, service=services, way=TABS)
    def type_login_into_address(self, user: str, service: Service, way: str) -> None:
        login = self.model.new_name("login")
        typed = {"nodes-0-address": f"http://{login}@{service.nodes[0].address}", "force": True}
        self.edit(user, service, way, Change(service, "login", login), typed)

    @step(user=USERS, service=services, way=WAYS)
    def rename_node(self, user: str, service: Service, way: str) -> None:
        (first, *others), name = service.nodes, _free_node_name(service)
        body = {"nodes": _describe_nodes([Node(name, first.address), *others]), "force": True}
        typed = {"nodes-0-name": name, "force": True}
        self.edit(user, service, way, Change(first, "name", name), typed, body)

    @step(user=USERS, service=services, way=WAYS, insists=st.booleans())
    def remove_or_add_node(self, user: str, service: Service, way: str, insists: bool) -> None:
        if len(service.nodes) > 2:
            nodes = service.nodes[1:]
            body = {"nodes": _describe_nodes(nodes)}
        else:
            nodes, way = (*service.nodes, Node(_free_node_name(service), self.model.addresses.pop())), API
            body = {"nodes": _describe_nodes(nodes), "force": True}
        change = Change(service, "nodes", nodes)
        self.edit(user, service, way, change, {"nodes-0-DELETE": True}, body, insists=insists)

    @step(user=USERS, service=services)
    def send_unknown_key(self, user: str, service: Service) -> None:
        answer = self.browsers[user].call("PUT", f"services/{service.key}", {"descripton": "cart"})
        assert answer.status == 400, "An unknown key was dropped."
        assert "descripton" in answer.text

    @step(user=USERS, service=services, follows_advice=st.booleans())
    def delete_service(self, user: str, service: Service, follows_advice: bool) -> None:
        browser, address = self.browsers[user], f"/services/{service.key}/delete/"
        page = self.open_tab(user, service, address, PAGE).page
        for thing in self.model.all():
            is_named = thing.name in page.words_in()
            assert is_named or not thing.uses(service), f"The Delete page leaves out a {thing.kind}."
        experiments = [one for one in self.model.all(Experiment) if service in one.plan.faulted]
        schedule = self.model.schedule_of_list(service)
        if experiments or schedule or not page.find_control("Delete service"):
            assert browser.call("DELETE", f"services/{service.key}").status == 409
            if not follows_advice:
                return
            if schedule:
                self.delete_schedule(user, schedule, undoes=False)
            for experiment in experiments:
                self.delete_experiment(user, experiment, undoes=False)
            self._delete_runs(user, service)
            page = browser.get(address)
        assert page.find_control("Delete service"), f"The advice leads nowhere. {page.complaint}"
        answer = browser.press(page, "Delete service")
        assert answer.is_accepted, f"The advice leads nowhere. {answer.complaint}"
        for thing in (service, *(one for one in self.model.all(Journey) if one.target is service)):
            thing.exists = False
        self.note_change(user, service.kind)

    def _delete_runs(self, user: str, service: Service) -> None:
        browser = self.browsers[user]
        requests = [one for one in self.model.requests if one.run and service in one.plan.faulted]
        for request in requests:
            if not request.ran_as:
                browser.call("POST", f"runs/{request.run}/abort")
            self.model.requests.remove(request)
        if requests:
            question = browser.post("/runs/act/", [("do", "delete"), *(("run", one.run) for one in requests)])
            assert not question.is_accepted, "Runs were deleted without a question."
            assert browser.press(question, "Delete.*").is_accepted
            self.note_change(user, "run")
