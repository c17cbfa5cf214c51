"""A compose service depends on the services that its variables name, and on no job."""

from pathlib import Path

import pytest
import yaml

from engine import inspection
from engine.inspection import Discovery
from tests.engine.inspection.formats.test_compose import write

DONE = {"condition": "service_completed_successfully"}
SERVERS = {
    "postgres": {"image": "postgres:17", "container_name": "shop-db", "hostname": "Primary"},
    "redis": {"image": "redis:7", "networks": {"default": {"aliases": ["cache.internal"]}}},
    "event_bus": {"image": "apache/kafka"},
    "api": {"image": "example/api", "hostname": "localhost"},
    "vault": {"image": "example/vault", "networks": ["inner"]},
}


def read(**services: object) -> Discovery:
    return inspection.read_text(yaml.safe_dump({"name": "shop", "services": services}))


def needs(found: Discovery) -> dict[str, str]:
    return {one.service.name: " ".join(sorted(one.service.depends_on)) for one in found.services}


@pytest.mark.parametrize(
    ("variable", "needed"),
    [
        ("DATABASE_URL=postgres://shop:${UNSET}@postgres:5432/shop", "postgres"),
        ("DB_HOST=${UNSET:-postgres}", "postgres"),
        ("PGHOST=shop-db", "postgres"),
        ("DB_HOST=primary", "postgres"),
        ("SPRING_DATASOURCE_URL=jdbc:postgresql://postgres/shop?ssl=false", "postgres"),
        ("DB=jdbc:oracle:thin:@postgres:1521:shop", "postgres"),
        ("CONNECTION=Host=postgres;Username=redis", "postgres"),
        ("BROKER_URL=redis://:@cache.internal:6379/0", "redis"),
        ("BOOTSTRAP_SERVERS=PLAINTEXT://event_bus:9092", "event_bus"),
        ("PEERS=redis:6379,api:8080", "api redis"),
        ('NODES=["redis:6379", "api:8080"]', "api redis"),
        ("POSTGRES_USER=postgres", ""),
        ("POSTGRES_DB=api", ""),
        ("DB_TYPE=postgres", ""),
        ("BROKER_TYPE=redis", ""),
        ("RABBITMQ_VHOST=api", ""),
        ("DB_IMAGE=postgres:17", ""),
        ("DATABASE_URL=postgres://postgres:redis@db.example.com/api", ""),
        ("SITE_URL=https://api.example.com", ""),
        ("PUBLIC_URL=http://api:8080", ""),
        ("CORS_ORIGINS=http://api:8080", ""),
        ("NO_PROXY=api,redis", ""),
        ("BASE_URL=http://localhost:8080", ""),
        ("VAULT_ADDR=http://vault:8200", ""),  # in another network
    ],
)
def test_a_variable_gives_a_dependency_only_if_it_names_a_host(variable: str, needed: str) -> None:
    for environment in ([variable], dict([variable.split("=", 1)])):
        assert needs(read(web={"environment": environment}, **SERVERS))["web"] == needed


def test_a_port_of_the_host_leads_to_the_service_that_publishes_it() -> None:
    found = read(
        db={"image": "postgres:17", "ports": ["1:5432"]},
        inside={"environment": ["DB=postgres://localhost:1/shop"]},
        gateway={"environment": ["DB=postgres://host.docker.internal:1/shop"]},
        outside={"environment": ["DB=postgres://localhost:1/shop"], "network_mode": "host"},
    )
    assert needs(found) == {"db": "", "inside": "", "gateway": "db", "outside": "db"}


def test_stores_share_an_env_file_without_calling_its_hosts(tmp_path: Path) -> None:
    compose = """
name: shop
x-app: &app {env_file: [.env, {path: local.env, required: false}, bad.env]}
services:
  db: {image: postgres, env_file: .env}
  queue: {image: redis, env_file: .env}
  pooler: {image: edoburu/pgbouncer, environment: {DB_HOST: db}}
  web: {<<: *app, environment: {DB_HOST: pooler}}
  jobs-worker: {<<: *app}
"""
    files = {"compose.yaml": compose, ".env": "DB_HOST=db\nQ=queue\nREDIS_URL=redis://${Q}", "bad.env": "A='"}
    found = inspection.read_files(write(tmp_path, files), environment={})
    assert needs(found) == {
        "db": "",
        "queue": "",
        "pooler": "db",
        "web": "pooler queue",
        "jobs-worker": "db queue",
    }
    assert {one.service.name for one in found.services if one.service.kind == "worker"} == {"jobs-worker"}
    assert found.problems["web"] == "`bad.env` skipped: Invalid line. Write NAME=value, and close all quotes."


def test_unknown_variables_and_files_are_noted() -> None:
    found = read(web={"env_file": ".env", "environment": {"URL": "postgres://a:${SECRET}@${DB_HOST}/shop"}})
    assert found.problems["web"].startswith("`.env` skipped: pasted text can't read files.")
    assert found.problems["web"].endswith("Dependencies may be missing: no value for DB_HOST.")


def test_a_collector_needs_nothing_that_it_measures() -> None:
    collector = {"image": "otel/opentelemetry-collector-contrib", "environment": ["DB_HOST=postgres"]}
    assert needs(read(collector=collector, **SERVERS))["collector"] == ""


def test_a_variable_never_turns_depends_on_around() -> None:
    found = read(api={"environment": {"WEB_URL": "http://web"}}, web={"depends_on": ["api"]})
    assert needs(found) == {"api": "", "web": "api"}


def test_a_job_is_skipped_and_passes_on_what_it_needs() -> None:
    found = read(
        db={"image": "postgres:17"},
        migrate={"depends_on": ["db"]},
        seed={"depends_on": {"migrate": DONE}},
        web={"depends_on": {"seed": DONE}},
    )
    assert needs(found) == {"db": "", "web": "db"}
    assert found.problems == dict.fromkeys(("migrate", "seed"), "Skipped: a job that runs once and exits.")
