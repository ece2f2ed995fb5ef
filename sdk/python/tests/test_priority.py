import pytest


def test_priority_reaches_the_node(gopush, key):
    assert gopush.push(key, 1, priority="high")["stored"]
    gopush.schedule(key, 2, delay=3600, name="a", priority="high")
    gopush.push_batch([{"key": key, "data": 3, "delay": 3600, "name": "b", "priority": "low"}])
    assert [push["priority"] for push in gopush.scheduled(key)["scheduled"]] == ["high", "low"]
    with pytest.raises(ValueError, match="priority must be"):
        gopush.push(key, 4, priority="urgent")
