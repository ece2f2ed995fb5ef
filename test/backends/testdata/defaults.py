"""This app keeps the defaults of the Python SDK. Its argument is an appSetup."""

import json
import sys

from gopush import Gopush

setup = json.loads(sys.argv[1])
gopush = Gopush(setup["url"], api_key=setup["apiKey"])

if setup["action"] == "render":
    for _ in range(20):
        gopush.position(setup["key"])
else:
    try:
        gopush.push(setup["key"], object())
    except TypeError as error:
        print("push raises:", error)
print("got last")
