#!/usr/bin/env python3
"""Measures the time from opening the web UI until the Overview of 500 services is painted, with an empty browser cache.
BENCH_ROUNDS sets the number of page loads for each row (default: 5). Skips the benchmark if Chromium is not installed."""
import contextlib
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile

sys.dont_write_bytecode = True
from bench_cluster import HOME, HTTP_PORT, AgentGroup, wait_for

ROUNDS = int(os.environ.get('BENCH_ROUNDS', 5))
SERVICES = 500
FAILING_SERVICES = 50
TIMEOUT_SECONDS = 60

# Runs before the page's own scripts. performance.now() counts from the start of the navigation, and a timer that is set
# in an animation frame fires after that frame has been painted.
PROBE = '''
window.contentPainted = new Promise((resolve, reject) => {
    const poll = () => document.querySelector('.total-value')?.textContent === '%d'
        ? setTimeout(() => resolve(performance.now()))
        : requestAnimationFrame(poll);
    requestAnimationFrame(poll);
    setTimeout(() => reject('the Overview did not show the services'), %d);
});
''' % (SERVICES, TIMEOUT_SECONDS * 1000)


@contextlib.contextmanager
def running(command, **options):
    with subprocess.Popen(command, stderr=subprocess.DEVNULL, **options) as process:
        try:
            yield process
        finally:
            process.terminate()


class Browser:
    """A client of Chromium's DevTools protocol over a pipe, in which each JSON message ends with a NUL byte."""

    def __init__(self, process):
        self.process = process
        self.buffer = b''
        self.last_id = 0

    def call(self, method, session=None, **params):
        self.last_id += 1
        request = {'id': self.last_id, 'method': method, 'params': params, **({'sessionId': session} if session else {})}
        self.process.stdin.write(json.dumps(request).encode() + b'\0')
        self.process.stdin.flush()
        while (response := self.receive()).get('id') != self.last_id:
            pass
        if 'error' in response or 'exceptionDetails' in response['result']:
            sys.exit('%s failed: %s' % (method, response))
        return response['result']

    def receive(self):
        while b'\0' not in self.buffer:
            self.buffer += self.process.stdout.read1() or sys.exit('Chromium exited unexpectedly')
        message, _, self.buffer = self.buffer.partition(b'\0')
        return json.loads(message)

    def load_millis(self, url):
        """Opens the URL in a new browser context, which has its own cache and connections."""
        context = self.call('Target.createBrowserContext')
        target = self.call('Target.createTarget', url='about:blank', width=1360, height=800, **context)
        session = self.call('Target.attachToTarget', flatten=True, **target)['sessionId']
        self.call('Page.enable', session)
        self.call('Page.addScriptToEvaluateOnNewDocument', session, source=PROBE)
        self.call('Page.navigate', session, url=url)
        painted = self.call('Runtime.evaluate', session, expression='contentPainted', awaitPromise=True)
        self.call('Target.disposeBrowserContext', **context)
        return painted['result']['value']


def wait_for_summary(agent, problems):
    def is_complete():
        summary = agent.get('/v1/health/summary')
        return summary['Services'] == SERVICES and len(summary['Problems']) == problems

    wait_for(f'a health summary with {SERVICES} services and {problems} problems', is_complete)


def main():
    chromium = shutil.which('chromium')
    if not chromium:
        print('skipping the web UI benchmark: chromium is not installed (Debian: apt install chromium)', file=sys.stderr)
        return
    with contextlib.ExitStack() as stack:
        # Chromium's child processes can still be writing to the profile when it is deleted.
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix='bench', ignore_cleanup_errors=True))
        services = [{'name': 'service-%d' % number, 'check': {'ttl': '1h', 'status': 'passing'}} for number in range(SERVICES)]
        group = stack.enter_context(AgentGroup(HOME + '/target/registry/bin/registry'))
        agent = group.start('server', 1, server=True, bootstrap_expect=1, ui_config={'enabled': True}, services=services)
        # Chromium reads commands from file descriptor 3 and writes responses to 4. Its sandbox does not work for root.
        command = ['sh', '-c', 'exec "$@" 3<&0 4>&1 >/dev/null', 'sh', chromium, '--headless=new', '--remote-debugging-pipe',
                   '--disable-gpu', '--disable-background-networking', '--disable-component-update', '--no-first-run',
                   '--user-data-dir=' + directory + '/profile', *(['--no-sandbox'] if os.geteuid() == 0 else [])]
        browser = Browser(stack.enter_context(running(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)))

        print('| Time until the Overview of %d services is painted, ms | First | Median | Slowest |\n|---|---:|---:|---:|' % SERVICES)
        for failing in 0, FAILING_SERVICES:
            for service in services[:failing]:
                agent.put('/v1/agent/check/fail/service:' + service['name'])
            wait_for_summary(agent, failing)
            loads = [browser.load_millis(f'http://{agent.address}:{HTTP_PORT}/ui/') for _ in range(ROUNDS)]
            print('| %d services down | %.0f | %.0f | %.0f |' % (failing, loads[0], statistics.median(loads), max(loads)))


if __name__ == '__main__':
    main()
