"""Keeps writing data that no tested client uses, as other teams do in a shared cluster.

Prints one line after each round of writes, and exits with an error if a write fails.

    neighbor.py HTTP_PORT
"""
import itertools
import json
import os
import sys
import time
import urllib.request

AGENT = "http://127.0.0.1:%s/v1/" % sys.argv[1]
OPERATOR_TOKEN = os.environ["OPERATOR_TOKEN"]
# The request limits of clients that watch the whole catalog depend on this interval.
WRITE_INTERVAL_SECONDS = 0.25
RULES = 'key_prefix "neighbor/" { policy = "write" } service_prefix "neighbor-" { policy = "write" }'


def write(token, method, path, body=None):
    time.sleep(WRITE_INTERVAL_SECONDS)
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(AGENT + path, data, {"X-Consul-Token": token}, method=method)
    with urllib.request.urlopen(request, timeout=60) as response:
        return json.loads(response.read() or "null")


for number in itertools.count(1):
    name = "neighbor-%d" % number
    policy = write(OPERATOR_TOKEN, "PUT", "acl/policy", {"Name": name, "Rules": RULES})
    token = write(OPERATOR_TOKEN, "PUT", "acl/token", {"Policies": [{"ID": policy["ID"]}]})
    secret = token["SecretID"]
    write(secret, "PUT", "kv/neighbor/%d" % number, name)
    write(secret, "PUT", "agent/service/register", {"Name": name, "Port": 1, "Check": {"TTL": "1h", "Status": "passing"}})
    write(secret, "DELETE", "kv/neighbor/%d" % number)
    write(secret, "PUT", "agent/service/deregister/" + name)
    write(OPERATOR_TOKEN, "DELETE", "acl/token/" + token["AccessorID"])
    write(OPERATOR_TOKEN, "DELETE", "acl/policy/" + policy["ID"])
    print("completed round", number, flush=True)
