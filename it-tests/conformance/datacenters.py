#!/usr/bin/env python3
"""Replays the calls in captures/wan_*.json against agents in three datacenters and records the responses.

  datacenters.py COMMAND OUT GROUP...

COMMAND is the CLI, installed under the name "consul". The agents must already be running, with the names and addresses used in
the captures. This script runs the proxy in front of dc3, which adds a round-trip time of 30 ms."""
import asyncio
import json
import os
import re
import subprocess
import sys
import threading
import time

sys.dont_write_bytecode = True
import capture

HTTP, DNS, SERVER = 37500, 37600, 37300
CLIENT, REMOTE_SERVER = 'dc1-c1', 'dc2-s1'
HOPS = re.compile('(rpc error making call: )+')   # Each server that forwards the request adds one prefix.


def address(agent):
    """Returns the address of an agent: dc2-s1 is 127.0.42.1, and dc2-c1 is 127.0.42.101."""
    return '127.0.4%s.%d' % (agent[2], int(agent[5:]) + (100 if agent[4] == 'c' else 0))


def call(agent, method, path, body=None):
    client = capture.Client('http://%s:%d' % (address(agent), HTTP))
    return client.call(method, path, body)[1], client.steps[0]['response']


async def delay_proxy(front, back, port, seconds):
    """Proxies TCP connections and delays the data by `seconds` in each direction."""
    async def copy(reader, writer):
        while data := await reader.read(65536):
            asyncio.get_running_loop().call_later(seconds, writer.write, data)
        asyncio.get_running_loop().call_later(seconds, writer.close)

    async def accept(reader, writer):
        upstream_reader, upstream_writer = await asyncio.open_connection(back, port)
        await asyncio.gather(copy(reader, upstream_writer), copy(upstream_reader, writer), return_exceptions=True)

    async with await asyncio.start_server(accept, front, port) as server:
        await server.serve_forever()


def register():
    """Registers web in dc2 and dc3, and api in every datacenter. The api instance in dc1 is critical."""
    for agent, node, ip, service, port, status in (
            ('dc1-s1', 'n1', '10.1.0.1', 'api', 81, 'critical'), (REMOTE_SERVER, 'n2', '10.2.0.1', 'api', 82, 'passing'), ('dc3-s1', 'n3', '10.3.0.1', 'api', 83, 'passing'),
            (REMOTE_SERVER, 'w2', '10.2.0.2', 'web', 92, 'passing'), ('dc3-s1', 'w3', '10.3.0.2', 'web', 93, 'passing')):
        wan = ip.split('.', 2)[2]
        call(agent, 'PUT', '/v1/catalog/register', {
            'Node': node, 'Address': ip, 'TaggedAddresses': {'lan': ip, 'wan': '198.18.' + wan},
            'Service': {'ID': service, 'Service': service, 'Port': port, 'Tags': ['v1'], 'TaggedAddresses': {'wan': {'Address': '198.19.' + wan, 'Port': port + 1000}}},
            'Checks': [{'Name': service, 'CheckID': service, 'ServiceID': service, 'Status': status}]})
    for key, value in (('a', 'of dc2'), ('b', 'b')):
        call(REMOTE_SERVER, 'PUT', '/v1/kv/far/' + key, value)


def remove():
    for datacenter in ('dc1', 'dc2', 'dc3'):
        for node in ('r1', 'r2', 'r3'):
            call(CLIENT, 'PUT', '/v1/catalog/deregister', {'Datacenter': datacenter, 'Node': node})


# Setup actions that the captures do not record, keyed by the group and number of the call that they precede.
SETUP_ACTIONS = {
    ('wan_write', 28): remove,
    ('wan_dns', 0): lambda: call(CLIENT, 'POST', '/v1/query', {'Name': 'fo', 'Service': {'Service': 'web', 'Failover': {'NearestN': 2}}}),
}

# The write that wakes a blocking query, keyed by the name of the step.
WAKING_WRITES = {
    'woken by a change there': (REMOTE_SERVER, 'PUT', '/v1/catalog/register', {'Node': 'w2', 'SkipNodeUpdate': True, 'Checks': [{'Name': 'x', 'CheckID': 'x', 'Status': 'passing'}]}),
    'woken by a key written from here': (CLIENT, 'PUT', '/v1/kv/far/a?dc=dc2', 'new'),
}


class Replay:
    def __init__(self, command):
        self.command = command
        self.ids = {}       # Maps each captured ID to the ID in this run.
        self.indexes = {}   # Maps each read to its last index in the capture and in this run.

    def execute(self, step):
        """Replays a step and returns a copy with the new response."""
        if 'args' in step:
            return dict(step, **self.run(step))
        if 'query' in step:
            query = step['query']
            reply = capture.dns_parse(capture.dns_query((address(step['at']), DNS), query['name'], query['type']))
            return dict(step, reply=reply)
        return dict(step, response=self.http(step))

    def run(self, step):
        env = {'PATH': os.environ['PATH'], 'JAVA_HOME': os.environ.get('JAVA_HOME', ''), 'HOME': '/nonexistent', 'CONSUL_HTTP_ADDR': '%s:%d' % (address(step['at']), HTTP)}
        done = subprocess.run([self.command] + step['args'], env=env, cwd=os.path.dirname(self.command), capture_output=True, text=True, timeout=300, stdin=subprocess.DEVNULL)
        return {'exit': done.returncode, 'stdout': capture.cut_help(done.stdout), 'stderr': capture.cut_help(HOPS.sub('', done.stderr))}

    def http(self, step):
        request = step['request']
        path = request['path']
        for old, current in self.ids.items():
            path = path.replace(old, current)
        read = capture.read_key(step)
        if read in self.indexes:
            old, current = self.indexes[read]
            path = re.sub(r'index=(\d+)', lambda index: 'index=%d' % (current + int(index[1]) - old), path)
        waking = WAKING_WRITES.get(step.get('name'))
        if waking:
            threading.Timer(1.2, call, waking).start()
        json_or_text, response = call(step['at'], request['method'], path, request.get('body'))
        if isinstance(json_or_text, dict) and 'ID' in json_or_text and isinstance(step['response'].get('json'), dict):
            self.ids[step['response']['json']['ID']] = json_or_text['ID']
        if read and 'X-Consul-Index' in response['headers']:
            self.indexes[read] = int(step['response']['headers']['X-Consul-Index']), int(response['headers']['X-Consul-Index'])
        if 'text' in response:
            response['text'] = HOPS.sub('', response['text'])
        if path == '/v1/agent/self':
            agent_self = response['json']
            response['json'] = {'Config': agent_self['Config'], 'Member': agent_self['Member'], 'Stats': {'consul': agent_self['Stats']['consul']}}
        return response


def main():
    command, out, groups = sys.argv[1], sys.argv[2], sys.argv[3:]
    threading.Thread(target=asyncio.run, args=(delay_proxy('127.0.43.200', '127.0.43.1', SERVER, 0.015),), daemon=True).start()
    nodes = {'dc1': 5, 'dc2': 2, 'dc3': 1}
    deadline = time.time() + 120
    while not all(len(call(agent, 'GET', '/v1/catalog/nodes?dc=' + dc)[0]) == count for agent in (CLIENT, 'dc1-c2', 'dc1-s1', REMOTE_SERVER, 'dc2-c1', 'dc3-s1') for dc, count in nodes.items()):
        if time.time() > deadline:
            sys.exit('timed out waiting for the datacenters to discover each other')
        time.sleep(0.5)
    register()
    for group in groups:
        with open(os.path.join(os.path.dirname(capture.__file__), 'captures', group + '.json')) as file:
            steps = json.load(file)['steps']
        replay = Replay(command)
        results = []
        for number, step in enumerate(steps):
            SETUP_ACTIONS.get((group, number), lambda: None)()
            results.append(capture.shorten(replay.execute(step)))
        with open(os.path.join(out, group + '.json'), 'w') as file:
            json.dump({'group': group, 'steps': results}, file)


if __name__ == '__main__':
    main()
