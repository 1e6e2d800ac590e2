"""Uses one Python client of Kubo, and prints one line of JSON for each check. See ../clients.ts.

Usage: python_clients.py CLIENT API GATEWAY FOLDER CID
"""
import asyncio
import hashlib
import inspect
import io
import json
import sys
import tempfile
import warnings
from collections.abc import Mapping
from pathlib import Path
from urllib.parse import urlparse

name, api, gateway, folder, root = sys.argv[1:]
address = urlparse(api)
note = f"{folder}/note.txt"


def to_json(value):
    if isinstance(value, bytes):
        return hashlib.sha256(value).hexdigest()
    return dict(value) if isinstance(value, Mapping) else str(value)


def report(check, **outcome):
    print(json.dumps({"check": check, **outcome}, default=to_json, sort_keys=True))


def run(checks):
    for check, call in checks.items():
        try:
            report(check, result=call())
        except Exception as error:
            report(check, error=repr(error))


def fails(call):
    """Returns the class of the error, because each server has its own messages."""
    try:
        call()
    except Exception as error:
        return type(error).__name__
    raise AssertionError("the call has succeeded")


def download(save):
    with tempfile.TemporaryDirectory() as target:
        save(target)
        return {str(path.relative_to(target)): path.read_bytes() for path in Path(target).rglob("*") if path.is_file()}


def by_name(entries):
    return {entry["Name"]: entry["Hash"] for entry in entries}


def check_ipfsspec():
    from ipfsspec import AsyncIPFSFileSystem

    files = AsyncIPFSFileSystem(gateway_addr=gateway)
    run({
        "exists": lambda: [files.exists(f"{root}/{path}") for path in ["note.txt", "deep/film", "deep/none", "none/a"]],
        "find": lambda: files.find(root),
        "ls": lambda: files.ls(f"{root}/deep"),
        "info of a file": lambda: files.info(f"{root}/deep/film"),
        "info of a folder": lambda: files.info(f"{root}/deep"),
        "info of a missing file": lambda: fails(lambda: files.info(f"{root}/none")),
        "cat": lambda: files.cat(f"{root}/note.txt"),
        "open": lambda: files.open(f"{root}/deep/film").read(),
        "get": lambda: download(lambda target: files.get(f"{root}/deep/film", f"{target}/film")),
    })


def check_ipfshttpclient():
    import ipfshttpclient

    # It warns about each Kubo after 0.8.
    warnings.simplefilter("ignore", ipfshttpclient.exceptions.VersionMismatch)
    client = ipfshttpclient.connect(f"/ip4/{address.hostname}/tcp/{address.port}/http")
    text = client.add_str("a text")
    data = lambda: client.dag.put(io.BytesIO(b'{"a":[1,2]}'))["Cid"]["/"]
    run({
        "id": lambda: sorted(client.id()),
        "add a file": lambda: client.add(note),
        "add a folder": lambda: by_name(client.add(folder, recursive=True)),
        "add with options": lambda: by_name(client.add(note, wrap_with_directory=True, trickle=True, cid_version=1)),
        "add_bytes": lambda: client.add_bytes(b"\0\1"),
        "add_json": lambda: client.get_json(client.add_json({"a": 1})),
        "cat": lambda: client.cat(f"{root}/deep/film", offset=262_000, length=1000),
        "cat of a missing file": lambda: fails(lambda: client.cat(f"{root}/none")),
        "get": lambda: download(lambda target: client.get(root, target)),
        "ls": lambda: client.ls(root),
        "refs": lambda: list(client.unstable.refs(root)),
        "resolve": lambda: client.resolve(f"/ipfs/{root}/deep"),
        "files.stat": lambda: client.files.stat(f"/ipfs/{root}"),
        "block.put": lambda: client.block.put(io.BytesIO(b"a block")),
        "block.get": lambda: client.block.get(root),
        "block.stat": lambda: client.block.stat(root),
        "dag.put": data,
        "dag.get": lambda: client.dag.get(data()),
        "dag.resolve": lambda: client.dag.resolve(f"{data()}/a"),
        "dag.export": lambda: client.dag.export(root),
        "dag.imprt": lambda: client.dag.imprt(io.BytesIO(client.dag.export(root)))["Root"],
        "pin.rm": lambda: client.pin.rm(text),
        "pin.add": lambda: client.pin.add(text),
        "pin.ls": lambda: client.pin.ls(text, type="recursive"),
        "pin.update": lambda: client.pin.update(text, client.add(io.BytesIO(b"next"), pin=False)["Hash"], unpin=False),
        "repo.stat": lambda: sorted(client.repo.stat()),
    })


def check_aioipfs():
    import aioipfs

    loop = asyncio.new_event_loop()

    def wait(pending):
        async def collect():
            return [each async for each in pending]

        return loop.run_until_complete(collect() if inspect.isasyncgen(pending) else pending)

    async def connect():
        return aioipfs.AsyncIPFS(host=address.hostname, port=address.port)

    def put_data():
        with tempfile.NamedTemporaryFile() as file:
            Path(file.name).write_text('{"a":[1,2]}')
            return wait(client.dag.put(file.name))["Cid"]["/"]

    client = wait(connect())
    text = wait(client.add_str("another text"))["Hash"]
    run({
        "id": lambda: sorted(wait(client.id())),
        "version": lambda: sorted(wait(client.core.version())),
        "add a file": lambda: wait(client.add(note)),
        "add a folder": lambda: by_name(wait(client.add(folder, recursive=True))),
        "add with options": lambda: by_name(wait(client.add(note, wrap_with_directory=True, cid_version=1))),
        "add_bytes": lambda: wait(client.add_bytes(b"\0\1")),
        "add_json": lambda: wait(client.add_json({"a": 1})),
        "cat": lambda: wait(client.cat(f"{root}/deep/film", offset=262_000, length=1000)),
        "cat of a missing file": lambda: fails(lambda: wait(client.cat(f"{root}/none"))),
        "get": lambda: download(lambda target: wait(client.get(root, dstdir=target))),
        "ls": lambda: wait(client.ls(root)),
        "block.put": lambda: wait(client.block.put(note)),
        "block.get": lambda: wait(client.block.get(root)),
        "block.stat": lambda: wait(client.block.stat(root)),
        "dag.put": put_data,
        "dag.get": lambda: wait(client.dag.get(put_data())),
        "dag.resolve": lambda: wait(client.dag.resolve(f"{put_data()}/a")),
        "dag.car_export": lambda: wait(client.dag.car_export(root)),
        "dag.car_import": lambda: wait(client.dag.car_import(wait(client.dag.car_export(root))))["Root"],
        "pin.rm": lambda: wait(client.pin.rm(text)),
        "pin.add": lambda: wait(client.pin.add(text))[-1],
        "pin.ls": lambda: wait(client.pin.ls(text)),
        "repo.stat": lambda: sorted(wait(client.repo.stat())),
    })
    wait(client.close())


{"ipfsspec": check_ipfsspec, "ipfshttpclient": check_ipfshttpclient, "aioipfs": check_aioipfs}[name]()
