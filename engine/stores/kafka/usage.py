from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import NamedTuple

from engine.clients.usage.reader import USUAL_REPLICAS, Reader, Usage, first, words_of
from engine.formats.json_object import Json
from engine.formats.text import count, join
from engine.stores.kafka.client_options import kafka_cluster
from engine.stores.kafka.protocol import broker as kafka_broker
from engine.stores.kafka.protocol import records
from engine.target import Node

MIN_IN_SYNC, UNCLEAN = "min.insync.replicas", "unclean.leader.election.enable"
DEFAULT_REPLICAS = "default.replication.factor"
FLUSH, NEVER = "flush.messages", 2**63 - 1
# A URL does not tell its library. With aiokafka's default, chaosboard would report losses that most producers avoid.
USUAL_ACKS = "`acks=all` as in Java and librdkafka (in place of aiokafka's `acks=1`)"


class Facts(NamedTuple):
    known: kafka_broker.Metadata
    settings: dict[str, str]  # of the topic `like`, or else of a broker; empty if the user may not read them


class KafkaReader(Reader[Facts]):
    noun = "topic"

    async def read(self, node: Node) -> Facts:
        with kafka_cluster([node]) as cluster:
            address, settings = cluster.nodes[0], {}
            known = await cluster.metadata(None)
            with suppress(kafka_broker.ServerError):
                async with cluster.at(address) as broker:
                    if self.like in known.topics:
                        settings = await broker.topic_settings(self.like, MIN_IN_SYNC, UNCLEAN, FLUSH)
                    elif (number := await cluster.id_at(address)) is not None:
                        settings = await broker.settings(number, MIN_IN_SYNC, DEFAULT_REPLICAS)
        return Facts(known, settings)

    def names(self, answer: Facts) -> Collection[str]:
        return [name for name in answer.known.topics if name[0] != "_" and records.age_of(name) is None]

    def usage(self, answers: Mapping[str, Facts]) -> Usage:
        facts = first(answers)
        acks = {"-1": "all"}.get(given := self.url.get("acks", "all"), given)
        options, topic = (
            self._options_like_topic(facts) if facts and self.like else self._default_options(facts)
        )
        if "acks" in self.url:
            return Usage({"acks": acks, **options}, words=words_of([f"`acks={acks}`"], topic))
        return Usage({"acks": acks, **options}, words=f"{USUAL_ACKS}, and {topic}")

    def _options_like_topic(self, facts: Facts) -> tuple[Json, str]:
        if self.like not in facts.known.topics:
            raise self.unknown_like(facts)
        replicas = min(len(partition.replicas) for partition in facts.known.topics[self.like])
        options: Json = {"replication_factor": replicas}
        shown = [count(replicas, "replica")]
        if not facts.settings:
            return (
                options,
                f"{self.as_like_has(shown[0])} (its other settings need the permission DescribeConfigs)",
            )
        options["min_insync_replicas"] = min(int(facts.settings[MIN_IN_SYNC]), replicas)
        options["unclean_election"] = facts.settings[UNCLEAN].lower() == "true"
        shown.append(f"`{MIN_IN_SYNC}={options['min_insync_replicas']}`")
        shown += ["unclean leader election"] if options["unclean_election"] else []
        if (flush := int(facts.settings.get(FLUSH, NEVER))) < NEVER:
            options["flush_messages"] = flush
            shown.append(f"`{FLUSH}={flush}`")
        return options, self.as_like_has(join(shown))

    def _default_options(self, facts: Facts | None) -> tuple[Json, str]:
        """Returns the test topic's options and their description. Ignores Kafka's stock default of one replica."""
        if facts is None:
            return {}, f"up to {USUAL_REPLICAS} replicas with the cluster's topic defaults"
        default, in_sync = int(facts.settings.get(DEFAULT_REPLICAS, 1)), facts.settings.get(MIN_IN_SYNC)
        wanted = default if default > 1 else max(USUAL_REPLICAS, int(in_sync or 1))
        replicas = min(wanted, len(facts.known.brokers))
        defaults = f"`{MIN_IN_SYNC}={in_sync}`" if in_sync else "topic defaults"
        return {"replication_factor": replicas}, f"{count(replicas, 'replica')} with the cluster's {defaults}"
