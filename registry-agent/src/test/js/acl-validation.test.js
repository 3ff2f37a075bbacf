import assert from 'node:assert/strict';
import {test} from 'node:test';
import {checkDatacenters, datacentersIn, whyInvalidLifetime} from '#ui/lib/acl-validation.js';

test('a lifetime is empty, or from 1m to 24h', () => {
    for (const text of ['', '1m', '60s', '.5h', '1h30m', '24h', '0h1m']) {
        assert.equal(whyInvalidLifetime(text), '', text);
    }
    for (const text of ['0', '0s', '0h0m', '59s', '24h1s', '8', '1d', '-1h', '1..5h', 'h', '5ms']) {
        assert.match(whyInvalidLifetime(text), /1m to 24h/, text);
    }
});

test('a name that no datacenter can have is a problem, unless it is already stored', () => {
    for (const name of ['DC1', 'dc1;dc2', 'dc1 dc2']) {
        assert.ok(checkDatacenters(['dc1', name], [], ['dc1']).problem.includes(name));
        const {problem, warning} = checkDatacenters(['dc1', name], [name], ['dc1']);
        assert.equal(problem, '');
        assert.ok(warning.includes(name));
    }
});

test('an unknown datacenter causes a warning once the known ones have loaded', () => {
    assert.match(checkDatacenters(['dc1', 'dc9'], [], ['dc1']).warning, /named dc9\./);
    assert.deepEqual(checkDatacenters(['dc9'], [], undefined), {problem: '', warning: ''});
    assert.deepEqual(checkDatacenters(['dc1'], [], ['dc1']), {problem: '', warning: ''});
});

test('datacentersIn finds the names in every kind of object', () => {
    assert.deepEqual(datacentersIn({Datacenters: ['a'], ServiceIdentities: null}), ['a']);
    assert.deepEqual(datacentersIn({
        ServiceIdentities: [{Datacenters: ['a', 'b']}, {Datacenters: null}],
        NodeIdentities: [{Datacenter: 'c'}],
        TemplatedPolicies: [{Datacenters: ['d']}],
    }), ['a', 'b', 'c', 'd']);
});
