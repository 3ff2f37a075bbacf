"""The operations of the CLI. Their CPU time includes the command's own process, and thus the start of a JVM."""
import json
from collections.abc import Iterator

from . import dataset
from .dataset import change_instance, change_key
from .deployment import Deployment, expect
from .measure import Action, Operation, repeated

IMPORTED_KEYS = 30
# The exit status of `status` and `why` for a degraded service.
DEGRADED = 1


def command(line: str, text: str, count: int | None = None, prepare: Action | None = None, status: int = 0,
            registry_only: bool = False, on_leader: bool = False) -> Operation:
    """Returns a command whose output must contain the text, and exactly count times if that is given."""
    def run(deployment: Deployment) -> None:
        output = deployment.run(deployment.cluster.program, *line.split(), status=status, on_leader=on_leader)
        if count is None:
            expect(f'presence of {text!r} in the output of {deployment.name}', text in output, True)
        else:
            expect(f'number of {text!r} in the output of {deployment.name}', output.count(text), count)

    return repeated(f'CLI: `{line}`', run, prepare, registry_only)


def operations(deployments: list[Deployment]) -> Iterator[Operation]:
    size = deployments[0].size
    entries = [{'key': dataset.key('imported', number), 'flags': 0, 'value': dataset.ENCODED_VALUE}
               for number in range(IMPORTED_KEYS * size)]
    for deployment in deployments:
        (deployment.directory / 'keys.json').write_text(json.dumps(entries))
    degraded_service = f'svc{dataset.FAILING_SERVICE_INTERVAL - 1}'

    yield command('members', 'alive', len(deployments[0].cluster.agents))
    yield command('catalog services -tags', 'svc', dataset.SERVICES * size, change_instance)
    yield command('acl token list', ' - policy', dataset.TOKENS * size)
    yield command('kv export data/', '"key"', dataset.KEYS * size, change_key)
    yield command('kv import @keys.json', 'Imported', len(entries),
                  lambda each: each.call('DELETE', 'kv/imported/?recurse'))
    yield command('snapshot save backup.snap', 'Saved and verified', prepare=change_key, on_leader=True)
    yield command('status', 'degraded', prepare=change_instance, status=DEGRADED, registry_only=True)
    yield command(f'why {degraded_service}', 'critical', prepare=change_instance, status=DEGRADED, registry_only=True)
