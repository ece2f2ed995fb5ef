"""The fixtures that pytest finds when this package is installed."""

from collections.abc import Iterator
from contextlib import suppress

import pytest

from .testing import Node


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--gopush-binary",
        default="gopush",
        metavar="FILE",
        help="the program that the fixture gopush_node runs (default: gopush in the PATH)",
    )


@pytest.fixture
def gopush_settings() -> str:
    """The settings of gopush_node, in the format of gopush.toml. Override it to change them."""
    return ""


@pytest.fixture
def gopush_node(
    gopush_settings: str, pytestconfig: pytest.Config, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Node]:
    """A real node for one test. A client that is created without options connects to it."""
    with Node(gopush_settings, binary=pytestconfig.getoption("gopush_binary")) as node:
        for name, value in node.env.items():
            monkeypatch.setenv(name, value)
        yield node
        with suppress(FileNotFoundError):  # The test may have closed the node.
            print(node.log)  # pytest shows the log only if the test has failed.
