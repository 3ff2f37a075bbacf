#!/usr/bin/env python3
"""Tests deploy/kubernetes and the commands of docs/guides/kubernetes.md on a disposable Kubernetes cluster.

    dev/test/kubernetes-test.py CONTEXT IMAGE [SCENARIO...]

Installs the servers in a new namespace, runs the named scenarios or else all of SCENARIOS, and deletes the namespace.
A scenario works after any other one. The test needs no access to the nodes, because its clients run in pods.
"""
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import textwrap
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MANIFESTS = Path("deploy/kubernetes")
API = "http://registry.registry.svc:8500"
ANY_SERVER = "http://registry-any.registry.svc:8500"
SERVERS = "--selector=app.kubernetes.io/component=server"
# Longer than the five minutes for which `registry status` reports repeated elections.
TIMEOUT_SECONDS = 360
# Writes five keys per second, and logs those that were acknowledged. Makes curl send the pod's token by default.
WRITER = f"""
echo "header = \\"X-Consul-Token: $CONSUL_HTTP_TOKEN\\"" >/tmp/.curlrc
while sleep 0.2; do
    key=load/$((number += 1))
    if [ "$(curl -fs -m 2 -X PUT {API}/v1/kv/$key)" = true ]; then echo $key; fi
done
"""


class Failure(Exception):
    pass


def require(condition, message):
    if not condition:
        raise Failure(message)


def eventually(check):
    """Repeats the function until it raises no Failure, and returns its result."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while True:
        try:
            return check()
        except Failure:
            if time.monotonic() > deadline:
                raise
        time.sleep(1)


def run(*command, stdin="", exit_codes=(0,)):
    result = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    require(result.returncode in exit_codes,
            f"exit code {result.returncode} from {' '.join(command)}\n{result.stdout}{result.stderr}")
    return result.stdout


def kubectl(*arguments, **options):
    return run("kubectl", "--namespace=registry", *arguments, **options)


def in_client(script):
    return kubectl("exec", "client", "--", "bash", "-ec", script)


def as_application(block: str, replacements: dict[str, str] | None = None) -> str:
    """Runs a block of the guide in the client's pod, where it must send the token itself."""
    return in_client("unset CURL_HOME\n" + guide.block(block, replacements))


def anonymous_write_status() -> str:
    return in_client(f"curl -q -s -m 5 -o /dev/null -w '%{{http_code}}' -X PUT {API}/v1/kv/anonymous")


def get(path, base=API):
    return json.loads(in_client(f"curl -fsS -m 5 '{base}/v1/{path}'"))


def registry(*arguments, **options):
    return guide.shell(shlex.join(["registry", *arguments]), **options)


class Guide:
    """The shell blocks of the guide. A block is selected by its whole text, or by a text that only it contains."""

    def __init__(self):
        upgrade = (ROOT / "docs/reference/development-builds.md").read_text()
        page = (ROOT / "docs/guides/kubernetes.md").read_text() + upgrade.split("## Kubernetes without ACLs")[1]
        self.blocks = [textwrap.dedent(block) for block in re.findall(r"```shell\n(.*?) *```", page, re.DOTALL)]
        self.unused = set(self.blocks)

    def block(self, text, replacements=None):
        matches = [text] if text in self.blocks else [block for block in self.blocks if text in block]
        if len(matches) != 1:
            sys.exit(f"expected one shell block with {text!r} in the guide, but found {len(matches)}")
        script = matches[0]
        self.unused.discard(script)
        for old, new in (replacements or {}).items():
            script = script.replace(old, new)
        return script

    def run(self, text, replacements=None):
        return self.shell(self.block(text, replacements))

    def shell(self, script: str, exit_codes: tuple[int, ...] = (0,)) -> str:
        """Runs a script in a shell that has the guide's token and its function `registry`."""
        return run("sh", "-ec", self.block("registry() {") + script, exit_codes=exit_codes)


guide = Guide()


def server(number):
    return f"registry-server-{number}"


def pods():
    items = json.loads(kubectl("get", "pods", SERVERS, "--output=json"))["items"]
    return {pod["metadata"]["name"]: pod for pod in items}


def container(pod):
    return pod["status"].get("containerStatuses", [{}])[0]


def is_ready(pod):
    return container(pod).get("ready") and "deletionTimestamp" not in pod["metadata"]


def replicas():
    return int(kubectl("get", "statefulset/registry-server", "--output=jsonpath={.spec.replicas}"))


def peers():
    return get("operator/raft/configuration")["Servers"]


def acknowledged_keys():
    return set(kubectl("logs", "client").split())


def await_writes(count):
    expected = len(acknowledged_keys()) + count
    eventually(lambda: require(len(acknowledged_keys()) >= expected, "no writes are acknowledged"))


def resolve(name):
    return {line.split()[0] for line in kubectl("exec", "resolver", "--", "getent", "ahostsv4", name).splitlines()}


def check_servers():
    """Checks that all pods are ready, and that Raft has exactly their addresses. Returns the addresses."""
    current = pods()
    require(len(current) == replicas() and all(map(is_ready, current.values())), "not all pods are ready")
    addresses = {name: pod["status"]["podIP"] for name, pod in current.items()}
    actual = sorted((peer["Node"], peer["Address"], peer["Voter"]) for peer in peers())
    require(actual == sorted((name, f"{address}:8300", True) for name, address in addresses.items()),
            f"the pods are {addresses}, but the Raft peers are {actual}")
    return set(addresses.values())


def check_cluster():
    addresses = check_servers()
    keys = acknowledged_keys()
    for address in addresses:
        missing = keys - set(get("kv/load/?keys&stale", f"http://{address}:8500"))
        require(not missing, f"{address} lacks acknowledged writes: {sorted(missing)}")
    require(resolve("consul.service.consul.") <= addresses, "DNS returns the address of a former pod")
    guide.run("registry status")


def await_status(text):
    def check():
        status = registry("status", exit_codes=(0, 1, 2))
        require(text in " ".join(status.split()), f"registry status does not report {text!r}:\n{status}")

    eventually(check)


def edit(file, pattern, replacement):
    text, count = re.subn(pattern, replacement, (MANIFESTS / file).read_text())
    require(count == 1, f"expected one match of {pattern!r} in {file}, but found {count}")
    (MANIFESTS / file).write_text(text)


def apply():
    """Applies the manifests, and waits for the rollout."""
    guide.run("apply --kustomize deploy/kubernetes\nkubectl --namespace registry rollout status")


def remove_tokens() -> None:
    patch = {"data": {"management-token.hcl": None, "dns-token.hcl": None}}
    kubectl("patch", "secret/registry-server", f"--patch={json.dumps(patch)}")


def add_management_token() -> None:
    guide.run("stringData:\n  management-token.hcl")


def start_pod(name, image, script, **spec):
    security = {"runAsNonRoot": True, "runAsUser": 100, "allowPrivilegeEscalation": False,
                "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"}}
    environment = [{"name": "CURL_HOME", "value": "/tmp"},
                   {"name": "CONSUL_HTTP_TOKEN", "value": guide.shell('printf %s "$CONSUL_HTTP_TOKEN"')}]
    spec["containers"] = [{"name": name, "image": image, "command": ["tini", "--", "bash", "-c", script],
                           "env": environment, "securityContext": security}]
    spec["restartPolicy"] = "Never"
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}
    kubectl("create", "--filename=-", stdin=json.dumps(pod))
    kubectl("wait", "--for=condition=Ready", f"pod/{name}", f"--timeout={TIMEOUT_SECONDS}s")


def send_signal(name, signal_name):
    """Signals the agent, which is the only child of tini. SIGKILL can end the container before the shell exits."""
    kubectl("exec", name, "--", "sh", "-c", f"kill -{signal_name} $(cat /proc/1/task/1/children)", exit_codes=(0, 137))


def await_not_ready(name):
    eventually(lambda: require(not is_ready(pods()[name]), f"{name} is still ready"))


def make_leader(name):
    def transfer():
        peer = next(peer for peer in peers() if peer["Node"] == name)
        if not peer["Leader"]:
            registry("operator", "raft", "transfer-leader", f"-id={peer['ID']}")
            raise Failure(f"{name} is not the leader")

    eventually(transfer)


def await_replacement(old_pods):
    """Waits until each of the pods has been replaced by a running one."""
    def check():
        current = pods()
        for name, old in old_pods.items():
            new = current.get(name, old)
            require(new["metadata"]["uid"] != old["metadata"]["uid"] and container(new).get("started"),
                    f"{name} has not been replaced")

    eventually(check)


def delete_volumes(names):
    old_pods = {name: pod for name, pod in pods().items() if name in names}
    for name in names:
        guide.run("delete pvc data-registry-server-2", {server(2): name})
    await_replacement(old_pods)


def readmit(names):
    """Waits until all servers are voters again, and then readmits those that have lost their volumes."""
    eventually(check_servers)
    for name in names:
        await_status(f"another installation. Only if you reinstalled that host, run: registry force-leave {name}")
        guide.run("force-leave registry-server-2", {server(2): name})


def check_web_ui():
    script = "exec " + guide.block("port-forward", {" 8500": " :8500"})
    with subprocess.Popen(["sh", "-c", script], stdout=subprocess.PIPE, text=True) as forward:
        try:
            address = re.search(r"127\.0\.0\.1:\d+", forward.stdout.readline())
            require(address, "kubectl port-forward failed")
            run("curl", "-fsS", "--noproxy", "*", f"http://{address[0]}/ui/")
        finally:
            forward.terminate()


def install(image):
    """Installs the servers without a management token and with a mistake in their configuration, and corrects both."""
    kubectl("label", "namespace/registry", "pod-security.kubernetes.io/enforce=restricted")
    guide.run("kind: Secret", {"kubectl create namespace registry\n": ""})
    require(re.fullmatch(r"[0-9a-f]{32}\n", guide.shell('echo "$CONSUL_HTTP_TOKEN"')), "the Secret has no token")
    remove_tokens()
    name, _, tag = image.rpartition(":")
    edit("kustomization.yaml", r"newName: .*\n( *)newTag: .*", rf"newName: {name}\n\1newTag: '{tag}'")
    edit("server.hcl", "client_addr", "client_adr")
    kubectl("apply", "--kustomize", str(MANIFESTS))
    eventually(lambda: require("no management token" in guide.run("get pods"), "the log does not name the token"))
    add_management_token()
    guide.run("delete pod --selector")
    eventually(lambda: require("client_adr" in guide.run("get pods"), "the log does not show the mistake"))
    edit("server.hcl", "client_adr", "client_addr")
    guide.run("delete pod --selector")
    apply()
    guide.run("builtin/dns")

    start_pod("client", image, WRITER)
    dns = kubectl("get", "service/registry-any", "--output=jsonpath={.spec.clusterIP}")
    start_pod("resolver", image, "sleep infinity", dnsPolicy="None",
              dnsConfig={"nameservers": [dns], "options": [{"name": "timeout", "value": "1"}]})
    eventually(check_servers)
    check_web_ui()
    eventually(lambda: as_application("/v1/catalog/register"))
    eventually(lambda: require(anonymous_write_status() == "403", "a write without a token is not denied"))


def agent_registration():
    # After a restart, the cluster's DNS can still return the server's old address.
    eventually(lambda: as_application("/v1/agent/service/register"))
    eventually(lambda: require(resolve("web.service.consul.") == {"10.1.1.3"}, "web is not passing"))
    in_client(f"curl -fsS -X PUT http://{server(0)}.registry-server:8500/v1/agent/service/deregister/web")
    eventually(lambda: require(not get("catalog/service/web"), "web is still registered"))


def new_address():
    """Evicts the leader. The PodDisruptionBudget must protect the other servers until it is back."""
    def evict(name):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        kubectl("create", f"--raw=/api/v1/namespaces/registry/pods/{name}/eviction", "--filename=-",
                stdin=json.dumps(eviction))

    make_leader(server(1))
    old = pods()[server(1)]
    eventually(lambda: evict(server(1)))
    try:
        evict(server(2))
    except Failure as rejection:
        require("disruption budget" in str(rejection), rejection)
    else:
        raise Failure("two servers were evicted at the same time")
    await_replacement({server(1): old})
    require(pods()[server(1)]["status"]["podIP"] != old["status"]["podIP"], "the new pod has the old address")


def all_pods_deleted():
    old_pods = pods()
    kubectl("delete", "pods", SERVERS, "--wait=false")
    await_replacement(old_pods)


def rolling_restart():
    """The sessions that the guide recommends must survive, whichever server has created them."""
    sessions = {json.loads(as_application("/v1/session/create", {API: f"http://{address}:8500"}))["ID"]
                for address in check_servers()}
    old_pods = pods()
    guide.run("kubectl --namespace registry rollout restart statefulset/registry-server\n")
    await_replacement(old_pods)
    eventually(check_servers)
    require(sessions <= {session["ID"] for session in eventually(lambda: get("session/list"))}, "sessions were lost")


def unreachable_server():
    """Freezes a server. The Service must avoid it before the liveness probe restarts it."""
    make_leader(server(0))
    restarts = container(pods()[server(1)])["restartCount"]
    send_signal(server(1), "STOP")
    await_not_ready(server(1))
    eventually(lambda: in_client(f"for _ in {{1..50}}; do curl -fsS -m 2 -o /dev/null {API}/v1/catalog/nodes; done"))
    require(container(pods()[server(1)])["restartCount"] == restarts,
            "the Service sent requests to a server that was not ready")
    await_status(f"{server(1)} is unreachable")
    send_signal(server(1), "CONT")


def lost_volume():
    make_leader(server(2))
    delete_volumes([server(2)])
    readmit([server(2)])


def log_position(name):
    old = pods()[name]
    guide.run("delete pod registry-server-0", {server(0): name})
    await_replacement({name: old})
    output = eventually(lambda: guide.run("opened Raft log", {server(0): name}))
    return [int(re.search(rf"last_log_{field}=(\d+)", output)[1]) for field in ("term", "index")]


def lost_quorum():
    """Deletes a majority of the volumes. The leader survives, so every acknowledged write is recoverable.

    With five servers, a second server survives that lacks the latest writes.
    """
    names = sorted(pods())
    majority = len(names) // 2 + 1
    outdated, lost, leader = names[:-majority - 1], names[-majority - 1:-1], names[-1]
    make_leader(leader)
    for name in outdated:
        send_signal(name, "STOP")
    await_writes(10)
    kubectl("delete", "pvc", *(f"data-{name}" for name in lost), "--wait=false")
    old_pods = {name: pod for name, pod in pods().items() if name in lost}
    kubectl("delete", "pod", *lost, "--wait=false")
    await_not_ready(leader)
    for name in outdated:
        send_signal(name, "KILL")
    await_replacement(old_pods)

    # The empty servers cannot respond, so these requests need several attempts.
    eventually(lambda: in_client(f"curl -fsS -m 1 '{ANY_SERVER}/v1/catalog/service/db?stale' | grep 10.1.1.2"))
    eventually(lambda: require(resolve("db.service.consul.") == {"10.1.1.2"}, "DNS lacks the service"))
    eventually(lambda: in_client(f"curl -fsS -m 5 {ANY_SERVER}/ui/"))
    require(not any(map(is_ready, pods().values())), "a server is ready without a quorum")
    liveness_path = pods()[leader]["spec"]["containers"][0]["livenessProbe"]["httpGet"]["path"]
    kubectl("exec", leader, "--", "curl", "-fsS", f"http://127.0.0.1:8500{liveness_path}")

    survivors = [*outdated, leader]
    chosen = max(survivors, key=log_position) if outdated else leader
    guide.run("Node ID", {server(0): chosen})
    eventually(lambda: require("recovered from peers.json" in guide.run("grep peers.json", {"$pod": chosen}),
                               f"{chosen} has not recovered"))
    others = [name for name in survivors if name != chosen]
    delete_volumes(others)
    readmit(sorted(lost + others))


def enable_acls():
    """Turns ACLs off, and upgrades through warn mode. A client without a token must work until the last step."""
    edit("server.hcl", r"enabled        = true", "enabled        = false")
    apply()
    remove_tokens()

    add_management_token()
    edit("server.hcl", r"enabled        = false", "enabled        = true")
    edit("server.hcl", '"deny"', '"warn"')
    apply()
    guide.run("builtin/dns")
    eventually(lambda: require(anonymous_write_status() == "200", "warn mode denies a write without a token"))
    require('key "anonymous"' in guide.run("acl denials"), "the write without a token was not recorded")

    edit("server.hcl", '"warn"', '"deny"')
    apply()
    eventually(lambda: require(anonymous_write_status() == "403", "a write without a token is not denied"))


def scale_up():
    edit("statefulset.yaml", r"replicas: \d", "replicas: 5")
    edit("server.hcl", r"bootstrap_expect = \d", "bootstrap_expect = 5")
    apply()


def scale_down():
    for number in reversed(range(3, replicas())):
        name = server(number)
        edit("statefulset.yaml", r"replicas: \d", f"replicas: {number}")
        apply()
        eventually(lambda: require(re.search(rf"{name} .* failed ", registry("members")), f"{name} has not failed"))
        guide.run("force-leave registry-server-4", {server(4): name})
        eventually(check_cluster)
        guide.run("delete pvc data-registry-server-4", {server(4): name})
    edit("server.hcl", r"bootstrap_expect = \d", "bootstrap_expect = 3")
    apply()


SCENARIOS = [agent_registration, new_address, all_pods_deleted, rolling_restart, unreachable_server, lost_volume,
             lost_quorum, enable_acls, scale_up, lost_quorum, scale_down]


def step(action, *arguments):
    print(action.__name__, end=": ", flush=True)
    start = time.monotonic()
    action(*arguments)
    await_writes(3)
    eventually(check_cluster)
    print(f"passed in {time.monotonic() - start:.0f} s with {len(acknowledged_keys())} acknowledged writes", flush=True)


def print_diagnostics():
    print("FAILED", kubectl("get", "pods,pvc", "--output=wide"), sep="\n")
    for name in pods():
        print(f"--- {name}", kubectl("logs", name, "--tail=40", exit_codes=(0, 1)), sep="\n", flush=True)


def test(config, image, scenarios):
    # From here on, kubectl knows no other context, so the guide's commands cannot reach another cluster.
    kubeconfig = Path("kubeconfig").resolve()
    kubeconfig.write_text(config)
    os.environ["KUBECONFIG"] = str(kubeconfig)
    shutil.copytree(ROOT / MANIFESTS, MANIFESTS)

    # This fails if the namespace exists, so the test never changes or deletes an earlier installation.
    run("sh", "-c", guide.block("create namespace").splitlines()[0])
    try:
        step(install, image)
        for scenario in scenarios:
            step(scenario)
    except Exception:
        print_diagnostics()
        raise
    finally:
        kubectl("delete", "namespace/registry")
    require(scenarios != SCENARIOS or not guide.unused, "untested commands in the guide:\n" + "\n".join(guide.unused))


def main(context="", image="", *names):
    if not context or not re.fullmatch(r"[^@]+:[\w.-]+", image):
        sys.exit("Name the context of a disposable cluster, and an agent image that the cluster can run:\n"
                 "make kubernetes-test TEST_CONTEXT=NAME TEST_IMAGE=NAME:TAG")
    by_name = {scenario.__name__: scenario for scenario in SCENARIOS}
    require(set(names) <= set(by_name), f"unknown scenario; expected one of: {', '.join(by_name)}")
    config = run("kubectl", "config", "view", "--minify", "--flatten", f"--context={context}")
    # Exit with an exception, so that the namespace is deleted.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        test(config, image, [by_name[name] for name in names] or SCENARIOS)


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except Failure as failure:
        sys.exit(str(failure))
