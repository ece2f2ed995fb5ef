"""The apps in the folder apps, over HTTPS and with the default way of trusting certificates.

TestPythonInsideServers in test/backends starts the node, and runs this file.
"""

import os
import signal
import socket
import ssl
import subprocess
import sys
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from types import SimpleNamespace

import httpx2
import pytest
from support import PATIENCE, need, read, stored, until

from gopush import Gopush, GopushError


@pytest.fixture
def node():
    with Gopush(os.environ["TEST_ADMIN_URL"], timeout=PATIENCE) as backend:
        yield SimpleNamespace(backend=backend)


@pytest.fixture
def launch(tmp_path):
    """A function that runs a module of Python until the test ends."""
    path = os.pathsep.join([str(Path(__file__).parent / "apps"), os.environ["PYTHONPATH"]])
    env = {**os.environ, "PYTHONPATH": path, "HOME": str(tmp_path)}

    def kill(process):
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)

    def launch(arguments, **options):
        command = [sys.executable, "-m", *arguments.split()]
        process = subprocess.Popen(
            command, cwd=tmp_path, env=env, start_new_session=True, **options
        )
        cleanup.enter_context(process)
        cleanup.callback(kill, process)
        return process

    with ExitStack() as cleanup:
        yield launch


def new_keys(count):
    return [str(uuid.uuid4()) for _ in range(count)]


def check_crowd(node, key):
    """Check that the pushes of each caller in apps/crowd.py are stored once and in order."""
    pushes = sorted((data[:2] for data in stored(node, key)), key=lambda push: push[0])
    assert pushes == [[caller, n] for caller in range(70) for n in range(2)]


@pytest.mark.parametrize("mode", ["threads", "tasks", "gevent", "gevent_without_threading"])
def test_crowd_loses_nothing_when_its_program_ends(launch, node, mode):
    if "gevent" in mode:
        need("gevent")
    [key] = new_keys(1)
    process = launch(f"crowd {mode} {key}", stderr=subprocess.PIPE, text=True)
    _, warnings = process.communicate(timeout=PATIENCE)
    assert (warnings, process.returncode) == ("", 0)
    check_crowd(node, key)


SERVERS = {
    "gunicorn": "gunicorn wsgi_app:app -b fd://{} -w 2 -t 0 --preload --threads 8",
    "gevent": "gunicorn wsgi_app:app -b fd://{} -w 2 -t 0 --preload -k gevent",
    "uvicorn": "uvicorn asgi_app:app --fd {} --timeout-graceful-shutdown 1",
}


@pytest.mark.parametrize("name", SERVERS)
def test_server_pushes_and_stops_its_answers_after_sigterm(launch, node, name):
    need(name)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        server = launch(SERVERS[name].format(listener.fileno()), pass_fds=[listener.fileno()])
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
    keys, answers, [crowd] = new_keys(40), new_keys(2), new_keys(1)
    options = {"timeout": PATIENCE, "trust_env": False, "headers": {"Connection": "close"}}
    with httpx2.Client(base_url=url, **options) as http, ThreadPoolExecutor(40) as threads:
        assert list(threads.map(lambda key: http.get(f"/push/{key}").text, keys)) == keys
        http.get(f"/crowd/{crowd}").raise_for_status()
        http.get(f"/task/{answers[0]}").raise_for_status()
        http.get(f"/background/{answers[1]}").raise_for_status()
    assert [stored(node, key) for key in keys] == [[key] for key in keys]
    check_crowd(node, crowd)
    until(lambda: all(read(node, key) == (["word"], None) for key in answers))
    server.terminate()
    server.wait(PATIENCE)
    until(lambda: all(read(node, key) == (["word"], "stopped") for key in answers))


def test_clients_that_are_older_than_the_patches_of_gevent(launch, tmp_path):
    need("gevent")
    (tmp_path / "trio.py").write_text("raise AttributeError  # Trio does this under eventlet.")
    assert launch("late_patch").wait(PATIENCE) == 0


def test_exit_waits_for_a_short_answer(launch, node):
    [key] = new_keys(1)
    assert launch(f"short_answer {key}").wait(PATIENCE) == 0
    assert read(node, key) == (["word"], "closed")


def test_app_that_injects_truststore(launch):
    assert launch("injected_truststore").wait(PATIENCE) == 0


def test_wrong_urls_are_told_the_remedy():
    with pytest.raises(GopushError, match="must begin with https"):
        Gopush(os.environ["GOPUSH_URL"].replace("https:", "http:")).key_info("a")
    context = ssl.create_default_context(cafile=os.environ["TEST_AUTHORITIES"])
    with pytest.raises(GopushError, match="must name an admin listener, and not"):
        Gopush(ssl_context=context).read_stream("a")


def test_celery_pushes_and_returns_errors(launch, node, tmp_path):
    need("celery")
    (tmp_path / "queue").mkdir()
    keys = new_keys(6)
    caller = launch(f"celery_app {' '.join(keys)}", stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    assert caller.stdout.readline() == b"queued\n"
    worker = launch("celery -A celery_app worker -c 2 --without-mingle --without-gossip")
    until(lambda: len(list(tmp_path.glob("celery-task-meta-*"))) == len(keys) + 2)
    worker.terminate()
    worker.wait(PATIENCE)
    caller.stdin.close()
    assert caller.wait(PATIENCE) == 0
    assert [stored(node, key) for key in keys] == [["blocking", "async"]] * len(keys)
    check_crowd(node, f"{keys[0]}-threads")
    check_crowd(node, f"{keys[0]}-tasks")


@pytest.mark.parametrize(
    "scenario", ["loops", "dropped_loops", "cancellations", "forgotten_clients"]
)
def test_no_socket_stays_open(launch, scenario):
    process = launch(f"sockets {scenario}", stderr=subprocess.PIPE, text=True)
    _, warnings = process.communicate(timeout=3 * PATIENCE)
    assert (warnings, process.returncode) == ("", 0)
