"""Tests Patroni with two PostgreSQL servers on a registry cluster of three servers.

1. With ACLs, a neighbor starts to write other data, which must not disturb the primary or the replica.
2. The primary and its Patroni are killed with SIGKILL, and the replica is promoted.
3. The old primary restarts and rejoins as a replica.
4. The registry leader is killed, which must not cause a PostgreSQL failover.

    patroni.py REGISTRY PATRONI POSTGRES_BIN CLIENT_BIN SCRATCH
"""
import http.client
import json
import os
import signal
import socket
import subprocess
import sys
import time

import psycopg2

REGISTRY, PATRONI, POSTGRES_BIN, CLIENT_BIN, SCRATCH = sys.argv[1:]
DIR = os.path.join(SCRATCH, "patroni")
CLIENTS = os.path.dirname(os.path.abspath(__file__))
SCOPE = "rows"
TTL = 20
# PostgreSQL does not run as root, and another user may be unable to read this checkout.
# Root is therefore mapped to the user "nobody" in a user namespace.
AS_NOBODY = ["unshare", "--user", "--map-user=65534", "--map-group=65534"] if os.geteuid() == 0 else []
# python-consul would let this variable override Patroni's configuration.
os.environ.pop("CONSUL_HTTP_ADDR", None)
ACL, OPERATOR_TOKEN, CLIENT_TOKEN = (os.environ[name] for name in ("REGISTRY_ACL", "OPERATOR_TOKEN", "CLIENT_TOKEN"))
started = []


def free_ports(count):
    sockets = [socket.socket() for _ in range(count)]
    for s in sockets:
        s.bind(("127.0.0.1", 0))
    ports = [s.getsockname()[1] for s in sockets]
    for s in sockets:
        s.close()
    return ports


def start(name, command, **environment):
    """Starts a process that appends its output to NAME.log and is stopped when the test ends."""
    with open("%s/%s.log" % (DIR, name), "a") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log, env=os.environ | environment, start_new_session=True)
    started.append(process)
    return process


def call(method, port, path, body=None):
    """Returns the status and body. The status is None if the request fails."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=3)
    try:
        connection.request(method, path, body, {"X-Consul-Token": OPERATOR_TOKEN})
        response = connection.getresponse()
        return response.status, response.read().decode()
    except OSError:
        return None, ""
    finally:
        connection.close()


def get(port, path):
    return call("GET", port, path)


def wait_until(description, condition, seconds=60):
    deadline = time.monotonic() + seconds
    while True:
        result = condition()
        if result:
            return result
        if time.monotonic() > deadline:
            sys.exit("timed out waiting until " + description)
        time.sleep(0.1)


class Server:
    """One of the three registry servers."""

    def __init__(self, name):
        self.name = name
        self.http, self.server, self.lan, self.wan = free_ports(4)

    def start(self, others):
        with open("%s/%s.hcl" % (DIR, self.name), "w") as f:
            f.write("""
node_name = "%s" server = true bootstrap_expect = 3 data_dir = "%s/%s" bind_addr = "127.0.0.1" client_addr = "127.0.0.1"
retry_join = [%s] ports { http = %d dns = -1 server = %d serf_lan = %d serf_wan = %d }
%s
""" % (self.name, DIR, self.name, ", ".join('"127.0.0.1:%d"' % o.lan for o in others), self.http, self.server, self.lan, self.wan, ACL))
        self.process = start(self.name, [REGISTRY, "agent", "-config-file", "%s/%s.hcl" % (DIR, self.name)])

    def start_relay(self, name):
        """Starts a relay to this server that logs each request to NAME.log, and returns its port."""
        [port] = free_ports(1)
        start(name, ["haproxy", "-f", CLIENTS + "/request-log.cfg"], RELAY_PORT=str(port), AGENT_PORT=str(self.http))
        return port

    def is_leader(self):
        status, body = get(self.http, "/v1/agent/self")
        return status == 200 and json.loads(body)["Stats"]["consul"]["leader"] == "true"

    def ready(self):
        return get(self.http, "/v1/kv/ready?consistent")[0] == 404


class Member:
    """A PostgreSQL server and the Patroni process that manages it."""

    def __init__(self, name, agent):
        self.name = name
        self.data = "%s/data-%s" % (DIR, name)
        agent_port = agent.start_relay(name + "-requests") if ACL else agent.http
        self.rest, self.sql = free_ports(2)
        with open("%s/%s.json" % (DIR, name), "w") as f:
            json.dump({
                "scope": SCOPE,
                "name": name,
                "restapi": {"listen": "127.0.0.1:%d" % self.rest, "connect_address": "127.0.0.1:%d" % self.rest},
                "consul": {"host": "127.0.0.1:%d" % agent_port, "register_service": True, "service_check_interval": "1s",
                           **({"token": CLIENT_TOKEN} if CLIENT_TOKEN else {})},
                "bootstrap": {
                    "dcs": {
                        "ttl": TTL, "loop_wait": 2, "retry_timeout": 9,
                        "postgresql": {"use_pg_rewind": True, "use_slots": True},
                    },
                    "initdb": [{"encoding": "UTF8"}, {"locale": "C"}, "data-checksums"],
                },
                "postgresql": {
                    "listen": "127.0.0.1:%d" % self.sql,
                    "connect_address": "127.0.0.1:%d" % self.sql,
                    "data_dir": self.data,
                    "bin_dir": "%s/bin" % DIR,
                    "pgpass": "%s/pgpass-%s" % (DIR, name),
                    "pg_hba": ["host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"],
                    "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
                    "parameters": {
                        "unix_socket_directories": "", "shared_buffers": "16MB", "max_connections": 20, "jit": "off",
                        "wal_keep_size": "64MB", "dynamic_shared_memory_type": "mmap",
                    },
                },
            }, f)

    def start(self):
        self.process = start(self.name, AS_NOBODY + [sys.executable, PATRONI, "%s/%s.json" % (DIR, self.name)])

    def postmaster(self):
        try:
            with open(self.data + "/postmaster.pid") as f:
                return int(f.readline())
        except OSError:
            return None

    def kill(self):
        """Kills Patroni and PostgreSQL with SIGKILL to simulate a host failure."""
        self.process.kill()
        self.process.wait()
        os.kill(self.postmaster(), signal.SIGKILL)

    def is_leader(self):
        # Patroni reports the primary role as soon as it holds the lock, possibly before PostgreSQL accepts writes.
        try:
            return get(self.rest, "/primary")[0] == 200 and self.sql_rows("SELECT pg_is_in_recovery()") == [False]
        except psycopg2.Error:
            return False

    def is_replica(self):
        status, body = get(self.rest, "/replica?lag=0")
        return status == 200 and json.loads(body).get("replication_state", "streaming") == "streaming"

    def timeline(self):
        return json.loads(get(self.rest, "/patroni")[1])["timeline"]

    def sql_rows(self, statement):
        connection = psycopg2.connect(host="127.0.0.1", port=self.sql, user="postgres", dbname="postgres", connect_timeout=3)
        connection.autocommit = True
        try:
            with connection.cursor() as cursor:
                cursor.execute(statement)
                return [row[0] for row in cursor.fetchall()] if cursor.description else []
        finally:
            connection.close()

    def has_rows(self, *rows):
        try:
            return self.sql_rows("SELECT n FROM told ORDER BY n") == list(rows)
        except psycopg2.Error:
            return False


def tagged(agent, tag):
    """Returns the ports of the passing PostgreSQL instances with the tag, or None if the request fails."""
    status, body = get(agent.http, "/v1/health/service/%s?passing&tag=%s" % (SCOPE, tag))
    return [row["Service"]["Port"] for row in json.loads(body)] if status == 200 else None


def quiet_period():
    command = [
        os.environ["QUIET_PERIOD"], "60",
        "primary requests", "60", "wc -l <one-requests.log",
        "replica rounds", "20", "grep -c 'no action' two.log",
        "elections", "0", "cat one.log two.log | grep -cE 'initialized a new cluster|promoted self|acquired session lock'",
    ]
    logs = {"REQUEST_LOG": DIR + "/two-requests.log", "NEIGHBOR_LOG": DIR + "/neighbor.log"}
    if subprocess.call(command, cwd=DIR, env=os.environ | logs) != 0:
        sys.exit("the quiet period failed")


def run():
    # The PostgreSQL binaries are split across two packages.
    os.makedirs(DIR + "/bin")
    for directory in POSTGRES_BIN, CLIENT_BIN:
        for binary in os.listdir(directory):
            os.symlink("%s/%s" % (directory, binary), "%s/bin/%s" % (DIR, binary))

    servers = [Server("s%d" % n) for n in (1, 2, 3)]
    for server in servers:
        server.start([other for other in servers if other is not server])
    wait_until("the cluster has a leader", lambda: all(server.ready() for server in servers))

    if ACL:
        policy = json.dumps({"Name": "patroni", "Rules": os.environ["CLIENT_RULES"]})
        token = json.dumps({"SecretID": CLIENT_TOKEN, "Policies": [{"Name": "patroni"}]})
        assert call("PUT", servers[0].http, "/v1/acl/policy", policy)[0] == 200
        assert call("PUT", servers[0].http, "/v1/acl/token", token)[0] == 200
        neighbor = start("neighbor", [sys.executable, CLIENTS + "/neighbor.py", str(servers[2].http)])

    one, two = Member("one", servers[0]), Member("two", servers[1])
    one.start()
    wait_until("the first member is the primary", one.is_leader, 90)
    two.start()
    wait_until("the second member is a replica", two.is_replica, 90)
    one.sql_rows("CREATE TABLE told (n int)")
    one.sql_rows("INSERT INTO told VALUES (1)")
    wait_until("the row is replicated", lambda: two.has_rows(1))
    for server in servers:
        wait_until("the catalog lists the primary and the replica", lambda: tagged(server, "primary") == [one.sql] and tagged(server, "replica") == [two.sql])
    if ACL:
        quiet_period()

    killed = time.monotonic()
    one.kill()
    wait_until("the replica is promoted", two.is_leader)
    failover_seconds = time.monotonic() - killed
    two.sql_rows("INSERT INTO told VALUES (2)")
    for server in servers:
        wait_until("the catalog lists the new primary", lambda: tagged(server, "primary") == [two.sql])

    one.start()
    wait_until("the old primary is a replica", one.is_replica, 90)
    wait_until("the old primary has caught up", lambda: one.has_rows(1, 2))
    wait_until("the catalog lists the new replica", lambda: tagged(servers[2], "replica") == [one.sql])

    if ACL:
        # The neighbor does not retry, so it could not outlast the election.
        assert neighbor.poll() is None, "the neighbor failed"
        neighbor.terminate()
    timeline = two.timeline()
    leader = next(server for server in servers if server.is_leader())
    leader.process.kill()
    leader.process.wait()
    leader.start([other for other in servers if other is not leader])
    wait_until("the cluster has a leader again", lambda: all(server.ready() for server in servers))
    two.sql_rows("INSERT INTO told VALUES (3)")
    wait_until("the row is replicated", lambda: one.has_rows(1, 2, 3))
    # Wait longer than the lock TTL, so that a missed renewal would cause a failover.
    deadline = time.monotonic() + TTL + 2
    while time.monotonic() < deadline:
        assert two.timeline() == timeline, "PostgreSQL failed over when the registry leader changed"
        time.sleep(1)
    assert two.is_leader() and one.is_replica()
    print("failover in %.1f s (ttl %d), old primary rejoined as a replica, no failover after the registry leader was killed" % (failover_seconds, TTL))


try:
    run()
finally:
    for process in started:
        if process.poll() is None:
            process.terminate()
    for process in started:
        try:
            process.wait(20)
        except subprocess.TimeoutExpired:
            process.kill()
