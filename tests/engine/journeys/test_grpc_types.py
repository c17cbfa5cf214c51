"""How journeys find the types of gRPC messages: `Any`, gaps in reflection, and several descriptor files."""

import json
import os

import pytest
from google.protobuf import any_pb2, wrappers_pb2
from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet

from engine.errors import Refused
from engine.target import Target
from tests.engine.journeys.test_player import player_of
from tests.support.databases.logins import service
from tests.support.servers.grpc_server import error_of, mail_file, proto_file, serving

STAMP = proto_file(
    "stamp.proto", "post", 'message_type {name: "Stamp" field {name: "cents" number: 1 type: TYPE_INT32}}'
)
WITH_ANY = [
    mail_file(
        'type: TYPE_MESSAGE type_name: ".google.protobuf.Any"', 'dependency: "google/protobuf/any.proto"'
    ),
    FileDescriptorProto.FromString(any_pb2.DESCRIPTOR.serialized_pb),
]
A_STAMP = {"@type": "type.googleapis.com/post.Stamp", "cents": 85}
OF_STAMP = 'type: TYPE_MESSAGE type_name: ".post.Stamp"'


def letter_with_stamp(*_):
    stamp = any_pb2.Any(type_url=A_STAMP["@type"], value=b"\x08\x55")
    return wrappers_pb2.BytesValue(value=stamp.SerializeToString()).SerializeToString()


@pytest.mark.parametrize(
    ("part", "check"),
    [
        (A_STAMP, "part.cents == `85`"),
        ({"@type": "x/mail.Letter", "part": A_STAMP}, "part.part.cents == `85`"),
        ({"@type": "x/google.protobuf.Duration", "value": "3s"}, "part.value == '3s'"),
        ({"@type": "x/google.protobuf.StringValue", "value": "a"}, "part.value == 'a'"),
    ],
)
async def test_any_is_sent_and_read(part, check):
    with serving(*WITH_ANY, STAMP) as server:
        assert await error_of(server.port, json={"part": part}, check=check) == ""


@pytest.mark.parametrize(
    ("files", "check"), [([STAMP], "part.cents == `85`"), ([], "keys(part) == ['@type']")]
)
async def test_the_server_is_asked_once_for_the_type_in_an_answer(files, check):
    with serving(*WITH_ANY, *files, answer=letter_with_stamp) as server:
        target = Target.from_dict(service("grpc", server.port))
        player = player_of([target], {"grpc": "mail.Box/Get", "check": check})
        passes = [(await player.play(mark)).ok for mark in "ab"]
        await player.close()
    assert (passes, server.asked.count("post.Stamp")) == ([True, True], 1)


async def test_an_unknown_type_is_not_sent():
    with serving(*WITH_ANY) as server:
        error = await error_of(server.port, json={"part": {"@type": "x/post.Stamp"}})
    assert "the type post.Stamp is unknown" in error


@pytest.mark.parametrize(
    ("file", "part"),
    [
        pytest.param(mail_file(more='dependency: "gogo.proto" public_dependency: 0'), 1, id="unused import"),
        pytest.param(
            mail_file(OF_STAMP, 'dependency: "vendor/stamp.proto"'), {"cents": 1}, id="renamed import"
        ),
        pytest.param(mail_file('type_name: "post.Stamp"'), {"cents": 1}, id="no import"),
        pytest.param(mail_file('type_name: "google.protobuf.Struct"'), {"a": [None]}, id="standard type"),
        pytest.param(
            mail_file(more='message_type {name: "Other" field {name: "a" number: 1 type_name: ".no.Such"}}'),
            1,
            id="gap in another message",
        ),
    ],
)
async def test_usual_gaps_in_reflection_are_filled(file, part):
    with serving(file, STAMP) as server:
        assert await error_of(server.port, json={"part": part}, check=f"part == `{json.dumps(part)}`") == ""


async def test_nested_types_maps_and_extensions_are_kept():
    more = """
        message_type {
          name: "Parcel" extension_range {start: 10 end: 20}
          field {name: "sizes" number: 1 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: "SizesEntry"}
          enum_type {name: "Size" value {name: "SMALL" number: 0} value {name: "LARGE" number: 1}}
          nested_type {
            name: "SizesEntry" options {map_entry: true}
            field {name: "key" number: 1 type: TYPE_STRING}
            field {name: "value" number: 2 type: TYPE_ENUM type_name: "Size"}
          }
        }
        extension {name: "note" number: 10 type: TYPE_STRING extendee: ".mail.Parcel"}
    """
    part = {"sizes": {"a": "LARGE"}, "[mail.note]": "fragile"}
    with serving(mail_file('type: TYPE_MESSAGE type_name: "Parcel"', more, "proto2")) as server:
        check = "part.sizes.a == 'LARGE'"
        assert await error_of(server.port, json={"part": part}, check=check, contains="fragile") == ""


@pytest.mark.parametrize(
    ("file", "cause"),
    [
        (mail_file(OF_STAMP), "the type post.Stamp is unknown"),
        (mail_file("type: TYPE_INT32 oneof_index: 3"), "the descriptors are not valid"),
    ],
)
async def test_a_gap_that_matters_names_the_remedy(file, cause):
    with serving(file) as server:
        error = await error_of(server.port)
    assert cause in error
    assert "`descriptors`" in error


async def test_an_answer_that_does_not_fit_its_type_says_so():
    with serving(mail_file(), answer=lambda *_: b"\xff") as server:
        assert "the response is not a valid mail.Letter" in await error_of(server.port)


async def test_several_descriptor_files_are_combined(tmp_path):
    paths = [tmp_path / "mail.pb", tmp_path / "stamp.pb"]
    for path, files in zip(paths, (WITH_ANY, [STAMP, WITH_ANY[1]]), strict=True):
        path.write_bytes(FileDescriptorSet(file=files).SerializeToString())
    with serving(answer=letter_with_stamp) as server:
        assert await error_of(server.port, descriptors=[*map(str, paths)], contains="85") == ""
        assert await error_of(server.port, descriptors=str(paths[0])) == ""


@pytest.mark.parametrize("path", ["~no-such-user/a.pb", "~a\0b", "a\0b", "a" * 300, ".", "pipe"])
async def test_an_odd_path_is_refused(path, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    os.mkfifo("pipe")
    with serving() as server, pytest.raises(Refused):
        await error_of(server.port, descriptors=path)
